--- Returns a leased message to the queue without using up an attempt. It keeps its position, in the
--- job group of its destination. The request is Requeue of slot-store.ts. Returns 0 if the lease is
--- lost.
--- include destination
--- include ../../../../client/jobs/lua/ready
--- include ../../../../client/jobs/lua/following
--- include ../../../../client/jobs/lua/giving-back
local id, job = request.lease.id, leasedJob(request.lease)
if not job then return done('0') end
leave(id, job)
job.token, job.group = 0, groupOf(request.destination)
if request.reason ~= '' or job.reason == LEASE_EXPIRED then job.reason = request.reason end
giveBack(id, job, request.delayMs, false)
announce()
settle()
return done('1')
