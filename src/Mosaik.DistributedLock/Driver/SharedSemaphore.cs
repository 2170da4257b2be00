using Medallion.Threading;
using Mosaik.DistributedLock.Protocol;

namespace Mosaik.DistributedLock.Driver;

/// <summary>A distributed semaphore: a lock that a limited number of callers can hold concurrently.</summary>
internal sealed class SharedSemaphore(LockDriver driver, string name, int maxCount)
    : SharedLock(driver, name, AccessRequest.Create(AccessKind.Permit, name, maxCount)), IDistributedSemaphore
{
    public int MaxCount => maxCount;
}
