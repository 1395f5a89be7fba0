/* Who owns one guest at two sites (docs/decisions/0058), as a model for spin.
 *
 * Each step is one command, one round of a timer, or one event. A failover is two steps.
 * The line may be dead for any step. The names are those of heartbeat/site.
 * tests/heartbeat/sites/test_site_model.py checks the model, and replays it against the code.
 *
 * Assumed of people and of booth:
 * - A confirmation, and a controller's "off", are true when they are given.
 * - Nobody starts a replica of a guest that its owner has forgotten. A forget is not forced.
 * - A site's timer runs before its lease passes to or from the other site (acquire-after).
 *
 * Options:
 *   LAST_EPOCH   the search ends above this epoch
 *   BOOTH        the number of sites that have a lease: 0, 1 (north) or 2
 *   WITHOUT      a bit for each action that is left out
 *   SCRIPT       a list of steps to take instead of any, and LENGTH, their number
 * Rules that the product does not have, to show that each present one is needed:
 *   HIGHER_WINS  a site yields to any higher epoch
 *   RAISE_TWICE  taking back a hand-over that the peer has not seen raises the epoch again
 *   SHED_ALONE   a site sheds its lease whenever it takes a guest, or stops using booth
 *   TRUST_ALWAYS a site relies on the peer's lease also after it was off itself
 */

#define NORTH 0
#define SOUTH 1
#define NOBODY 2

/* A step is 2 * ACTION + the site that acts. */
#define POWER 0               /* off or on */
#define TICK 1                /* the timer, with an answer */
#define TICK_SILENT 2
#define SEND 3
#define GIVE_UP 4
#define FAILOVER 5            /* with an answer; the next three are without */
#define FAILOVER_SILENT 6
#define FAILOVER_CONTROLLERS 7
#define FAILOVER_CONFIRMED 8
#define RESUME 9              /* likewise */
#define RESUME_SILENT 10
#define RESUME_CONTROLLERS 11
#define RESUME_CONFIRMED 12
#define RESUME_FORGOTTEN 13   /* confirmed, and the peer answers that it has no record */
#define FINISH 14             /* the second half of a failover */
#define KILL 15               /* instead of it */
#define REPLICATE 16          /* replica: in the cluster file, on or off */
#define FORGET 17
#define LEASE_HOME 18         /* the site gets or loses its own lease */
#define LEASE_AWAY 19         /* the peer gets or loses it */
#define END_BOOTH 20

#define ANSWERED 0
#define SILENT 1
#define CONTROLLERS 2
#define CONFIRMED 3
#define FORGOTTEN 4

typedef Site {
    /* Ownership; epoch 0 is no record. */
    unsigned epoch : 7;
    bit ours, unilateral, contested, claimed, own_lease, peers_lease, stop;
    /* The CIB's status. */
    bit ticket, heard;
    unsigned holder : 2;      /* of this site's lease */
    /* Its configuration and its disks. */
    bit resource, replicated, booth, images;
    bit on;
    /* A failover that has its proof. */
    bit taking, sheds;
    unsigned released_at : 7;
    unsigned claimed_at : 7
};

Site site[2];
bit newest;  /* the site that has run the guest last, or that a person has chosen since */
bit runs_twice, older_wins;  /* the two properties */
byte step, cursor;

/* Within one step. */
byte action, how, released_at;
bit s, proven, awaits, sheds, was_claimed, had_ticket, has_lease;

#define ME site[s]
#define PEER site[1 - s]
#define runs(i) (site[i].on && site[i].resource && (site[i].epoch == 0 || \
    (site[i].ours && site[i].ticket && (!site[i].own_lease || site[i].holder == i))))
#define unleased (ME.own_lease && ME.holder != s)
#define released (PEER.epoch && !PEER.ours && !PEER.claimed)
#define relies (ME.own_lease && PEER.epoch && !PEER.ours && (ME.stop || PEER.stop))
#define is_timer_due (ME.ticket && ME.ours && unleased)
#define has_answer (ME.on && PEER.on)

#ifdef HIGHER_WINS
#define descends(later, earlier) (later.epoch > earlier.epoch)
#else
#define descends(later, earlier) (later.epoch > earlier.epoch && !earlier.unilateral)
#endif

#ifdef TRUST_ALWAYS
#define lease_is_proof (ME.peers_lease && ME.stop && ME.booth && PEER.holder == s)
#else
#define lease_is_proof (ME.peers_lease && ME.stop && ME.booth && PEER.holder == s && ME.heard)
#endif

inline without_lease(x) { x.own_lease = 0; x.peers_lease = 0; x.stop = 0 }

inline first_record() { ME.epoch = 1; ME.ours = 1; ME.ticket = 1 }

inline following() {
    ME.epoch = PEER.epoch; ME.unilateral = 0;
    ME.own_lease = 0; ME.peers_lease = PEER.own_lease; ME.stop = PEER.stop
}

inline agreed() {
    if
    :: !ME.ours ->
        if
        :: PEER.ours && PEER.epoch >= ME.epoch -> following()
        :: else -> if :: !relies -> without_lease(ME) :: else fi
        fi
    :: ME.ours && PEER.epoch == 0 -> ME.contested = 0
    :: ME.ours && PEER.ours ->
        if
        :: descends(PEER, ME) ->
            older_wins = (newest == s);
            ME.ours = 0; ME.ticket = 0; ME.contested = 0; following()
        :: else -> ME.contested = PEER.ticket || !descends(ME, PEER)
        fi
    :: else ->
        ME.contested = 0;
        if
        :: PEER.epoch > ME.epoch && !ME.ticket
        :: else ->
            ME.unilateral = ME.unilateral && PEER.epoch < ME.epoch;
            ME.epoch = (PEER.epoch > ME.epoch -> PEER.epoch : ME.epoch);
            ME.ticket = ME.ticket || released
        fi
    fi
}

inline agree() {
    has_lease = ME.booth && ME.holder == s;
    had_ticket = ME.ticket;
    if
    :: ME.epoch == 0 && PEER.epoch && ME.replicated -> first_record(); agreed()
    :: ME.epoch == 0 && PEER.epoch && !ME.resource || ME.epoch -> agreed()
    :: else
    fi;
    if
    :: ME.ours ->
        if
        :: has_lease && ME.replicated -> ME.own_lease = 1; ME.stop = 1
        :: !ME.booth || !ME.replicated ->
#ifdef SHED_ALONE
            without_lease(ME)
#else
            if :: relies -> ME.stop = 0 :: else -> without_lease(ME) fi
#endif
        :: else
        fi;
        if :: ME.own_lease && !has_lease -> ME.ticket = had_ticket :: else fi
    :: else -> ME.heard = ME.heard || (ME.stop && PEER.stop)
    fi
}

inline drop_stale_tickets() { if :: is_timer_due -> ME.ticket = 0 :: else fi }

/* takeover._proven. It asks again after its announcement. No timer of the peer runs while
 * it waits: repeating the command is the same. */
inline prove() {
    released_at = 0; awaits = 0;
#ifdef SHED_ALONE
    sheds = 1;
#else
    sheds = unleased;
#endif
    if
    :: how == ANSWERED ->
        proven = released;
        released_at = PEER.epoch;
#ifndef SHED_ALONE
        awaits = relies && (sheds || !ME.ours)
#endif
    :: how == CONFIRMED || how == FORGOTTEN -> proven = 1
    :: else ->
        proven = lease_is_proof || how == CONTROLLERS;
#ifndef SHED_ALONE
        proven = proven && !sheds
#endif
    fi;
    if :: proven && awaits -> ME.stop = 0; proven = !relies :: else fi
}

inline taken(at, is_shed) {
#ifdef RAISE_TWICE
    if :: !ME.ours || !(at || ME.unilateral) -> ME.epoch++ :: else fi;
#else
    if :: !ME.unilateral && !(ME.ours && at) -> ME.epoch++ :: else fi;
#endif
    ME.epoch = (at > ME.epoch -> at : ME.epoch);
    if :: is_shed || !ME.own_lease -> without_lease(ME) :: else fi;
    ME.unilateral = ME.epoch > at;
    ME.ours = 1; ME.ticket = 1; ME.contested = 0; ME.claimed = 0;
    newest = s
}

inline end_failover() { ME.taking = 0; ME.sheds = 0; ME.released_at = 0; ME.claimed_at = 0 }

inline failover() {
    was_claimed = ME.claimed;
    ME.claimed = 1;
    prove();
    if
    :: proven ->
        ME.taking = 1; ME.sheds = sheds;
        ME.released_at = released_at; ME.claimed_at = ME.epoch
    :: else -> ME.claimed = was_claimed
    fi
}

inline finish() {
    ME.resource = 1; ME.replicated = 1;
    if
    :: ME.claimed && ME.epoch <= ME.claimed_at -> taken(ME.released_at, ME.sheds)
    :: else
    fi;
    end_failover()
}

inline resume() {
    if
    :: ME.ours && (!ME.ticket || unleased) &&
       (how != ANSWERED || PEER.epoch == 0 || released && (PEER.epoch > ME.epoch || unleased)) ->
        prove();
        if :: proven -> taken(released_at, sheds) :: else fi
    :: else -> if :: how == ANSWERED || how == FORGOTTEN -> agree() :: else fi
    fi
}

inline give_up() {
    if
    :: ME.ours ->
        ME.epoch++; ME.ours = 0; ME.unilateral = 1;
        ME.ticket = 0; ME.contested = 0; ME.stop = 0;
        newest = 1 - s
    :: else -> ME.claimed = 0
    fi
}

inline send() {
    if :: ME.epoch == 0 -> first_record() :: else fi;
    if
    :: runs(s) && PEER.on && !PEER.ours && !PEER.claimed && PEER.epoch <= ME.epoch &&
       (PEER.epoch || !PEER.resource) ->
        older_wins = (newest != s);
        if :: ME.epoch > PEER.epoch || PEER.unilateral -> without_lease(PEER) :: else fi;
        PEER.epoch = ME.epoch; PEER.unilateral = 0; PEER.images = 1
    :: else
    fi
}

inline forget() {
    if
    :: ME.ours -> PEER.images = 0
    :: else -> ME.resource = 0; ME.replicated = 0; ME.images = 0  /* after vmha remove */
    fi;
    ME.epoch = 0; ME.ours = 0; ME.unilateral = 0; ME.ticket = 0; without_lease(ME)
}

inline power() {
    ME.on = !ME.on; ME.ticket = 0; ME.heard = 0; end_failover();
    if :: ME.holder == s -> ME.holder = NOBODY :: else fi;
    if :: PEER.holder == s -> PEER.holder = NOBODY :: else fi
}

#define may_fail_over (ME.on && ME.epoch && !ME.ours && ME.images && !ME.taking)
#define may_resume (ME.on && ME.epoch)
/* The refusals of vmha site forget. */
#define is_forgettable (has_answer && ME.epoch && !ME.claimed && !ME.taking && !ME.own_lease && \
    (!ME.ours || runs(s) && !ME.contested && !ME.replicated && !PEER.ours && !PEER.claimed))

/* A step that is impossible becomes 255. A command that is refused is possible. */
inline act() {
    s = step % 2; action = step / 2;
    if :: WITHOUT >> action & 1 -> action = 255 :: else fi;
    if
    :: action == POWER -> power()
    :: action == TICK && has_answer -> drop_stale_tickets(); agree()
    :: action == TICK_SILENT && ME.on -> drop_stale_tickets()
    :: action == SEND && ME.on && ME.replicated -> send()
    :: action == GIVE_UP && ME.on && ME.epoch -> give_up()
    :: may_fail_over && (action == FAILOVER && PEER.on || action == FAILOVER_SILENT ||
       !PEER.on && (action == FAILOVER_CONTROLLERS || action == FAILOVER_CONFIRMED)) ->
        how = action - FAILOVER; failover()
    :: may_resume && (action == RESUME && PEER.on || action == RESUME_SILENT ||
       !PEER.on && (action == RESUME_CONTROLLERS || action == RESUME_CONFIRMED) ||
       action == RESUME_FORGOTTEN && PEER.on && !PEER.epoch && !PEER.resource) ->
        how = action - RESUME; resume()
    :: action == FINISH && ME.taking -> finish()
    :: action == KILL && ME.taking -> end_failover()
    :: action == REPLICATE && ME.on && ME.resource ->
        ME.replicated = !ME.replicated
    :: action == FORGET && is_forgettable -> forget()
    :: action == LEASE_HOME && s < BOOTH && ME.on && ME.holder != 1 - s ->
        ME.holder = (ME.holder == s -> NOBODY : s)
    :: action == LEASE_AWAY && s < BOOTH && PEER.on && ME.holder != s && !is_timer_due ->
        ME.holder = (ME.holder == NOBODY -> 1 - s : NOBODY)
    :: action == END_BOOTH && ME.on && ME.booth -> ME.booth = 0
    :: else -> step = 255
    fi
}

inline print_site(i) {
    printf(" %d %d %d %d %d %d %d %d %d %d %d", site[i].epoch, site[i].ours,
        site[i].unilateral, site[i].contested, site[i].claimed, site[i].own_lease,
        site[i].peers_lease, site[i].stop, site[i].ticket, site[i].heard, runs(i))
}

inline check() {
    if
    :: step != 255 -> printf("step %d", step); print_site(NORTH); print_site(SOUTH); printf("\n")
    :: else
    fi;
    runs_twice = runs(NORTH) && runs(SOUTH);
    older_wins = older_wins || runs(1 - newest) && !runs(newest);
    step = 0; action = 0; how = 0; released_at = 0; s = 0;
    proven = 0; awaits = 0; sheds = 0; was_claimed = 0; had_ticket = 0; has_lease = 0
}

#ifdef SCRIPT
byte script[LENGTH] = { SCRIPT };
#endif

init {
    d_step {
        site[NORTH].epoch = 1; site[NORTH].ours = 1; site[NORTH].ticket = 1;
        site[NORTH].resource = 1; site[NORTH].replicated = 1; site[SOUTH].epoch = 1;
        for (step : NORTH .. SOUTH) {
            site[step].on = 1; site[step].images = 1; site[step].holder = NOBODY;
            site[step].booth = BOOTH > 0
        };
        step = 0
    };
end:
    do
#ifdef SCRIPT
    :: atomic {
        cursor < LENGTH -> step = script[cursor]; cursor++;
#else
    :: atomic {
        site[NORTH].epoch <= LAST_EPOCH && site[SOUTH].epoch <= LAST_EPOCH ->
        select (step : POWER .. END_BOOTH);
        if :: step = 2 * step :: step = 2 * step + 1 fi;
#endif
        d_step { act(); check() };
        assert(!runs_twice);
        assert(!older_wins)
    }
    od
}
