"""The ISOs, disk images and exports from which guests are made (``vmha image``).

- ``names``      which names a file may have, and what its ending says
- ``folders``    where the files are, and how much room is there
- ``origins``    the bytes of a new one: a file, standard input or a URL
- ``receiving``  stores it, completely or not at all; ``content`` checks it before
"""
