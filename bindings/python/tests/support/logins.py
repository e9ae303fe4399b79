"""A user of the plain server, with a password that needs encoding."""

SECRET = "hunter2 @/?#&%+,redis://é"


def is_connected(server, user):
    return any(one["user"] == user for one in server.client_list())
