<cib crm_feature_set="3.16.1" validate-with="pacemaker-3.9" epoch="15" num_updates="13" admin_epoch="0" cib-last-written="Mon Dec 28 11:34:00 2026" update-origin="node2" update-client="crmd" update-user="hacluster" have-quorum="1" dc-uuid="1">
  <configuration>
    <crm_config>
      <cluster_property_set id="cib-bootstrap-options">
        <nvpair id="lab-dc-deadtime" name="dc-deadtime" value="2s"/>
        <nvpair id="cib-bootstrap-options-have-watchdog" name="have-watchdog" value="false"/>
        <nvpair id="cib-bootstrap-options-dc-version" name="dc-version" value="2.1.5-a3f44794f94"/>
        <nvpair id="cib-bootstrap-options-cluster-infrastructure" name="cluster-infrastructure" value="corosync"/>
        <nvpair id="cib-bootstrap-options-cluster-name" name="cluster-name" value="hist"/>
        <nvpair id="cib-bootstrap-options-load-threshold" name="load-threshold" value="1000%"/>
        <nvpair id="cib-bootstrap-options-transition-delay" name="transition-delay" value="100ms"/>
        <nvpair id="cib-bootstrap-options-stonith-enabled" name="stonith-enabled" value="false"/>
        <nvpair id="cib-bootstrap-options-symmetric-cluster" name="symmetric-cluster" value="false"/>
        <nvpair id="cib-bootstrap-options-last-lrm-refresh" name="last-lrm-refresh" value="1798457640"/>
      </cluster_property_set>
    </crm_config>
    <nodes>
      <node id="1" uname="node1"/>
      <node id="2" uname="node2"/>
    </nodes>
    <resources>
      <primitive id="web1" class="ocf" provider="heartbeat" type="Dummy">
        <instance_attributes id="i">
          <nvpair id="n" name="state" value="/run/disk/s"/>
        </instance_attributes>
        <operations>
          <op id="m" name="monitor" interval="60s"/>
        </operations>
      </primitive>
    </resources>
    <constraints>
      <rsc_location id="l" rsc="web1" node="node1" score="1"/>
    </constraints>
    <alerts>
      <alert id="a" path="/usr/lib/vmha/alert"/>
    </alerts>
  </configuration>
  <status>
    <node_state id="1" uname="node1" in_ccm="true" crmd="online" crm-debug-origin="do_update_resource" join="member" expected="member">
      <lrm id="1">
        <lrm_resources>
          <lrm_resource id="web1" type="Dummy" class="ocf" provider="heartbeat">
            <lrm_rsc_op id="web1_last_0" operation_key="web1_stop_0" operation="stop" crm-debug-origin="do_update_resource" crm_feature_set="3.16.1" transition-key="1:11:0:6217b6d2-767e-439a-9b1d-33eb3ea92684" transition-magic="0:0;1:11:0:6217b6d2-767e-439a-9b1d-33eb3ea92684" exit-reason="" on_node="node1" call-id="44" rc-code="0" op-status="0" interval="0" last-rc-change="1798457640" exec-time="31" queue-time="0" op-digest="d2f78bcb21bfac3ec4373c3cddfd6dc8" op-force-restart="  state  " op-restart-digest="d2f78bcb21bfac3ec4373c3cddfd6dc8"/>
            <lrm_rsc_op id="web1_last_failure_0" operation_key="web1_start_0" operation="start" crm-debug-origin="do_update_resource" crm_feature_set="3.16.1" transition-key="3:10:0:6217b6d2-767e-439a-9b1d-33eb3ea92684" transition-magic="0:1;3:10:0:6217b6d2-767e-439a-9b1d-33eb3ea92684" exit-reason="" on_node="node1" call-id="42" rc-code="1" op-status="0" interval="0" last-rc-change="1798457640" exec-time="26" queue-time="0" op-digest="d2f78bcb21bfac3ec4373c3cddfd6dc8"/>
          </lrm_resource>
        </lrm_resources>
      </lrm>
      <transient_attributes id="1">
        <instance_attributes id="status-1">
          <nvpair id="status-1-.feature-set" name="#feature-set" value="3.16.1"/>
          <nvpair id="status-1-last-failure-web1.start_0" name="last-failure-web1#start_0" value="1798457640"/>
          <nvpair id="status-1-fail-count-web1.start_0" name="fail-count-web1#start_0" value="INFINITY"/>
        </instance_attributes>
      </transient_attributes>
    </node_state>
    <node_state id="2" uname="node2" in_ccm="true" crmd="online" crm-debug-origin="do_update_resource" join="member" expected="member">
      <lrm id="2">
        <lrm_resources>
          <lrm_resource id="web1" type="Dummy" class="ocf" provider="heartbeat">
            <lrm_rsc_op id="web1_last_0" operation_key="web1_monitor_0" operation="monitor" crm-debug-origin="do_update_resource" crm_feature_set="3.16.1" transition-key="2:10:7:6217b6d2-767e-439a-9b1d-33eb3ea92684" transition-magic="0:7;2:10:7:6217b6d2-767e-439a-9b1d-33eb3ea92684" exit-reason="" on_node="node2" call-id="16" rc-code="7" op-status="0" interval="0" last-rc-change="1798457640" exec-time="36" queue-time="0" op-digest="d2f78bcb21bfac3ec4373c3cddfd6dc8" op-force-restart="  state  " op-restart-digest="d2f78bcb21bfac3ec4373c3cddfd6dc8"/>
          </lrm_resource>
        </lrm_resources>
      </lrm>
      <transient_attributes id="2">
        <instance_attributes id="status-2">
          <nvpair id="status-2-.feature-set" name="#feature-set" value="3.16.1"/>
        </instance_attributes>
      </transient_attributes>
    </node_state>
  </status>
</cib>
