-- Release, second part: the common case if several nodes vote.
if is_common then
  notify_all()
  return request
end
