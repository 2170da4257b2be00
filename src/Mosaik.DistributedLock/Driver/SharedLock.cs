using System.Runtime.InteropServices;
using Medallion.Threading;
using Mosaik.DistributedLock.Protocol;
using Mosaik.Primitives;
using Mosaik.Waiting;

namespace Mosaik.DistributedLock.Driver;

/// <summary>A lock, a semaphore, or one side of a reader-writer lock. It is not reentrant: a second request of the holder waits like any other.</summary>
/// <param name="driver">The driver.</param>
/// <param name="name">The name that the application gave.</param>
/// <param name="ticket">Null for an exclusive lock.</param>
internal class SharedLock(LockDriver driver, string name, Ticket? ticket = null) : IDistributedLock
{
    // A name that is too long for the table, or may be invalid Unicode, is hashed. Tickets rely on this rule for their own names.
    private readonly string _key = name.Length <= LockTableCore.MaxNameLength && !name.Any(char.IsSurrogate)
        ? name
        : UniqueId.Hash(MemoryMarshal.AsBytes(name.AsSpan())).ToString(null, null);

    public string Name => name;

    public IDistributedSynchronizationHandle? TryAcquire(TimeSpan timeout = default, CancellationToken cancellationToken = default) =>
        NodeWork.Block(() => TryAcquireAsync(timeout, cancellationToken));

    public IDistributedSynchronizationHandle Acquire(TimeSpan? timeout = null, CancellationToken cancellationToken = default) =>
        NodeWork.Block(() => AcquireAsync(timeout, cancellationToken));

    public ValueTask<IDistributedSynchronizationHandle> AcquireAsync(TimeSpan? timeout = null, CancellationToken cancellationToken = default) =>
        AcquireOrThrowAsync(ValidateTimeout(timeout ?? Timeout.InfiniteTimeSpan), cancellationToken);

    public ValueTask<IDistributedSynchronizationHandle?> TryAcquireAsync(TimeSpan timeout = default, CancellationToken cancellationToken = default) =>
        AcquireOrNullAsync(ValidateTimeout(timeout), cancellationToken);

    /// <summary>Runs outside the async methods, so that an invalid argument throws at the call.</summary>
    private static TimeSpan ValidateTimeout(TimeSpan timeout) =>
        timeout == Timeout.InfiniteTimeSpan || (timeout >= TimeSpan.Zero && timeout <= TimeSpan.FromMilliseconds(int.MaxValue))
            ? timeout
            : throw new ArgumentOutOfRangeException(nameof(timeout), timeout, "The timeout must be between zero and Int32.MaxValue milliseconds, or infinite.");

    private async ValueTask<IDistributedSynchronizationHandle> AcquireOrThrowAsync(TimeSpan timeout, CancellationToken cancellationToken) =>
        await AcquireOrNullAsync(timeout, cancellationToken).ConfigureAwait(false)
        ?? throw new TimeoutException($"The lock \"{SettingText.Visible(name)}\" was not acquired within {timeout}: "
            + (driver.Group.IsOnline ? "another caller holds it."
                : driver.Group.IsAwaitingReplicas ? $"too few replicas run an application version that uses locks ({driver.Group.MissingVoters})."
                : "this server cannot reach a quorum."));

    private async ValueTask<IDistributedSynchronizationHandle?> AcquireOrNullAsync(TimeSpan timeout, CancellationToken cancellationToken)
    {
        if (timeout == Timeout.InfiniteTimeSpan)
            return (await RequestAsync(waits: true, timeout, cancellationToken).ConfigureAwait(false)).Handle;

        // A free lock is acquired however short the timeout is. The timeout is not extended while too few replicas have joined the lock
        // group, because no response can arrive.
        var (start, responseTimeout) = (driver.Time.GetTimestamp(), timeout > driver.Lease || driver.Group.IsAwaitingReplicas ? timeout : driver.Lease);
        for (var attemptStart = TimeSpan.Zero; ;)
        {
            var (handle, isAnswered) = await RequestAsync(waits: false, responseTimeout - attemptStart, cancellationToken).ConfigureAwait(false);
            if (!isAnswered)
                LocksLog.NoAnswer(driver.Logger, SettingText.Visible(name), responseTimeout);
            var elapsed = driver.Time.GetElapsedTime(start);
            if (handle is not null || !isAnswered || elapsed >= timeout)
                return handle;

            // A waiter that times out before the table can answer only blocks the others, so the caller tries again instead.
            if (timeout - elapsed > 2 * (elapsed - attemptStart))
                return (await RequestAsync(waits: true, timeout - elapsed, cancellationToken).ConfigureAwait(false)).Handle;
            attemptStart = elapsed;
        }
    }

    private async Task<(MosaikLockHandle? Handle, bool IsAnswered)> RequestAsync(bool waits, TimeSpan timeout, CancellationToken cancellationToken)
    {
        cancellationToken.ThrowIfCancellationRequested();
        var (claim, caller) = driver.Open(name, _key, ticket, waits);
        MosaikLockHandle? handle = null;
        try
        {
            // Under overload nearly every call times out, and an exception for each would take the CPU time that the holders need.
            using var timer = driver.Time.StartTimer(_ => caller.Result.TrySetResult(null), null, timeout, Timeout.InfiniteTimeSpan);
            var answer = await caller.Result.WaitAsync(CancellationToken.None).AsTask().WaitAsync(cancellationToken).ConfigureAwait(false);
            if (answer == ClaimEvent.TableFull)
                throw LockDriver.TableFullError();
            handle = answer == ClaimEvent.Held ? new MosaikLockHandle(driver, claim, caller) : null;
            return (handle, answer is not null);
        }
        finally
        {
            if (handle is null)
                driver.Close(claim);
        }
    }
}
