"""``vmha support``: one node's state and logs for somebody else, without secrets.

    collection     what sos and vmha gather, into a folder that only root can read
    secret_files   where a node keeps secrets, so that their values are known
    masking        takes secrets out of text and XML
    archive        packs the masked files
    destination    the path of the result

``vmha acceptance`` masks its report in the same way.
"""
