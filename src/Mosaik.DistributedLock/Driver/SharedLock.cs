using System.Runtime.InteropServices;
using Medallion.Threading;
using Mosaik.Collections.Driver;
using Mosaik.DistributedLock.Protocol;
using Mosaik.Primitives;
using Mosaik.Waiting;

namespace Mosaik.DistributedLock.Driver;

/// <summary>
/// A lock that all nodes share: an exclusive lock, a semaphore, or the read or write side of a reader-writer lock. The lock is not reentrant:
/// if the holder requests it again, that request waits like any other.
/// </summary>
/// <param name="driver">Sends requests to the replicated lock table.</param>
/// <param name="name">The lock name that the application passed.</param>
/// <param name="access">The semaphore or reader-writer access to request, or null for an exclusive lock.</param>
internal class SharedLock(LockDriver driver, string name, AccessRequest? access = null) : IDistributedLock
{
    // Hash the name if it is too long for the lock table or contains surrogates, which may be invalid Unicode. AccessRequest relies on this
    // rule: its table keys start with a surrogate pair, so they cannot collide with the key of an application's lock.
    private readonly string _key = name.Length <= LockTableCore.MaxNameLength && !name.Any(char.IsSurrogate)
        ? name
        : UniqueId.Hash(MemoryMarshal.AsBytes(name.AsSpan())).ToString(null, null);

    public string Name => name;

    public IDistributedSynchronizationHandle? TryAcquire(TimeSpan timeout = default, CancellationToken cancellationToken = default) =>
        NodeWork.Block(() => TryAcquireAsync(timeout, cancellationToken));

    public IDistributedSynchronizationHandle Acquire(TimeSpan? timeout = null, CancellationToken cancellationToken = default) =>
        NodeWork.Block(() => AcquireAsync(timeout, cancellationToken));

    public ValueTask<IDistributedSynchronizationHandle> AcquireAsync(TimeSpan? timeout = null, CancellationToken cancellationToken = default) =>
        AcquireOrThrowAsync(ValidateTimeout(timeout ?? Timeout.InfiniteTimeSpan), RetainReadScope(), cancellationToken);

    public ValueTask<IDistributedSynchronizationHandle?> TryAcquireAsync(TimeSpan timeout = default, CancellationToken cancellationToken = default) =>
        AcquireInScopeAsync(ValidateTimeout(timeout), RetainReadScope(), cancellationToken);

    /// <summary>Called outside the async methods, so that an invalid argument throws synchronously.</summary>
    private static TimeSpan ValidateTimeout(TimeSpan timeout) =>
        timeout == Timeout.InfiniteTimeSpan || (timeout >= TimeSpan.Zero && timeout <= TimeSpan.FromMilliseconds(int.MaxValue))
            ? timeout
            : throw new ArgumentOutOfRangeException(nameof(timeout), timeout, "The timeout must be between zero and Int32.MaxValue milliseconds, or infinite.");

    /// <summary>Called outside the async methods, so that a new scope reaches the application's method.</summary>
    private ReadScope? RetainReadScope() => ReadScope.Retain(driver.UnscopedReads);

    private ValueTask<IDistributedSynchronizationHandle?> AcquireInScopeAsync(TimeSpan timeout, ReadScope? scope, CancellationToken cancellationToken) =>
        scope is null ? AcquireOrNullAsync(timeout, cancellationToken) : AcquireAndRestartAsync(timeout, scope, cancellationToken);

    /// <summary>Restarts the scope after the grant, so that the holder sees the previous holder's writes. The handle then owns the scope.</summary>
    private async ValueTask<IDistributedSynchronizationHandle?> AcquireAndRestartAsync(TimeSpan timeout, ReadScope scope, CancellationToken cancellationToken)
    {
        MosaikLockHandle? handle = null;
        try
        {
            handle = (MosaikLockHandle?)await AcquireOrNullAsync(timeout, cancellationToken).ConfigureAwait(false);
        }
        finally
        {
            if (handle is null)
                scope.Dispose();
        }

        if (handle is null)
            return null;
        handle.ReadScope = scope;
        await driver.Collections.RestartAsync(scope, cancellationToken).ConfigureAwait(false);
        return handle;
    }

    private async ValueTask<IDistributedSynchronizationHandle> AcquireOrThrowAsync(TimeSpan timeout, ReadScope? scope, CancellationToken cancellationToken) =>
        await AcquireInScopeAsync(timeout, scope, cancellationToken).ConfigureAwait(false)
        ?? throw new TimeoutException($"The lock \"{SettingText.Visible(name)}\" was not acquired within {timeout}: " + ExplainTimeout());

    private string ExplainTimeout() => driver.Group switch
    {
        { IsOnline: true } => "another caller holds it.",
        { IsAwaitingReplicas: true } => $"too few replicas run an application version that uses locks ({driver.Group.MissingVoters}).",
        _ => "this server cannot reach a quorum.",
    };

    /// <summary>With a finite timeout, first asks for the lock without queueing. If the lock is held, waits in its queue for the remaining time.</summary>
    private async ValueTask<IDistributedSynchronizationHandle?> AcquireOrNullAsync(TimeSpan timeout, CancellationToken cancellationToken)
    {
        if (timeout == Timeout.InfiniteTimeSpan)
            return (await RequestAsync(joinsQueue: true, timeout, cancellationToken).ConfigureAwait(false)).Handle;

        // A free lock must be acquired even with a very short timeout, so wait at least one lease duration for the response. But if too few
        // replicas have opened the lock table, no response can arrive, so the caller's timeout applies unchanged.
        var startedAt = driver.Time.GetTimestamp();
        var responseTimeout = timeout > driver.LeaseDuration || driver.Group.IsAwaitingReplicas ? timeout : driver.LeaseDuration;
        var elapsedBeforeAttempt = TimeSpan.Zero;
        while (true)
        {
            var attemptTimeout = responseTimeout - elapsedBeforeAttempt;
            var (handle, hasResponse) = await RequestAsync(joinsQueue: false, attemptTimeout, cancellationToken).ConfigureAwait(false);
            if (!hasResponse)
                LocksLog.NoQuorumResponse(driver.Logger, SettingText.Visible(name), responseTimeout);
            var elapsed = driver.Time.GetElapsedTime(startedAt);
            if (handle is not null || !hasResponse || elapsed >= timeout)
                return handle;

            // Join the lock's queue only if the remaining time exceeds two round trips. A queued request that times out before its response
            // arrives would only block other waiters, so with less time left, retry without queueing.
            var roundTrip = elapsed - elapsedBeforeAttempt;
            if (timeout - elapsed > 2 * roundTrip)
                return (await RequestAsync(joinsQueue: true, timeout - elapsed, cancellationToken).ConfigureAwait(false)).Handle;
            elapsedBeforeAttempt = elapsed;
        }
    }

    private async Task<(MosaikLockHandle? Handle, bool HasResponse)> RequestAsync(bool joinsQueue, TimeSpan timeout, CancellationToken cancellationToken)
    {
        cancellationToken.ThrowIfCancellationRequested();

        // The claim tracks the request, and then the held lock, until it is closed. The driver reports the outcome through caller.Result.
        var (claim, caller) = driver.OpenClaim(name, _key, access, joinsQueue);
        MosaikLockHandle? handle = null;
        try
        {
            // Report a timeout as a null result instead of an exception. Under overload nearly every call times out, and the exceptions
            // would consume CPU time that the lock holders need.
            using var timer = driver.Time.StartTimer(_ => caller.Result.TrySetResult(null), null, timeout, Timeout.InfiniteTimeSpan);
            var result = await caller.Result.WaitAsync(CancellationToken.None).AsTask().WaitAsync(cancellationToken).ConfigureAwait(false);
            if (result == ClaimEvent.TableFull)
                throw LockDriver.CreateTableFullError();
            handle = result == ClaimEvent.Held ? new MosaikLockHandle(driver, claim, caller) : null;
            return (handle, result is not null);
        }
        finally
        {
            if (handle is null)
                driver.Close(claim);
        }
    }
}
