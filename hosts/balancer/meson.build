# HAProxy, keepalived and the VIP.
sources += files(
  'backends.cc',
  'haproxy.cc',
  'haproxy_sync.cc',
  'syntax_check.cc',
  'vip.cc',
  'wake_clients.cc',
)
