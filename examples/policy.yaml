# helios-policy beside each Postfix: docs/mail/policy-server.md

store:
  url: valkey://127.0.0.1:6379

limits:
  - { name: user, of: recipients, by: user, max: 500, per: 1h }
  - { name: client, of: messages, by: client, max: 1000, per: 1h }

smtp:
  greylist: 5m
