"""The parts of ``vmha rename`` that concern the guest itself.

``plan`` finds what gets the new name, ``files`` renames it on the hosts, and
``resource`` in the configuration and the cluster's file.
"""
