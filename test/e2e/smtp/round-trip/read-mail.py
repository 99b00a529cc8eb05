"""Reads messages with Python's own MIME parser. Input and output are lists in JSON; bytes are in base64."""
import base64
import email
import email.errors
import email.header
import email.message
import email.policy
import email.utils
import json
import re
import sys


class Part(email.message.Message):
    """Leaves an attached message unparsed, so that its bytes can be compared."""

    def get_content_maintype(self):
        kind = super().get_content_maintype()
        return 'application' if kind == 'message' else kind

    def get_content_type(self):
        kind = super().get_content_type()
        return 'message/opaque' if kind.startswith('message/') else kind


class Unfolding(email.policy.Compat32):
    def header_fetch_parse(self, name, value):
        return re.sub(r'\r\n(?=[ \t])', '', value)


def decoded(value):
    pieces = email.header.decode_header(value)
    return ''.join(one if isinstance(one, str) else one.decode(charset or 'ascii') for one, charset in pieces)


def describe_field(name, raw):
    try:
        text = decoded(raw)
        mailboxes = [[decoded(phrase), address] for phrase, address in email.utils.getaddresses([raw])]
    except (LookupError, ValueError, email.errors.HeaderParseError):
        text, mailboxes = None, []
    return {'name': name.lower(), 'raw': raw, 'text': text, 'mailboxes': mailboxes}


def describe_part(part):
    return {
        'type': email.message.Message.get_content_type(part),
        'charset': part.get_content_charset(),
        'filename': part.get_filename(),
        'id': part['content-id'],
        'content': base64.b64encode(part.get_payload(decode=True) or b'').decode(),
    }


def describe(data):
    message = email.message_from_bytes(data, Part, policy=Unfolding())
    return {
        'fields': [describe_field(name, value) for name, value in message.items()],
        'parts': [describe_part(part) for part in message.walk() if not part.is_multipart()],
        'defects': [type(defect).__name__ for part in message.walk() for defect in part.defects],
    }


json.dump([describe(base64.b64decode(data)) for data in json.load(sys.stdin)], sys.stdout)
