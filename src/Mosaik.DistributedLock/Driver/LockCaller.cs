using System.Diagnostics.CodeAnalysis;
using Mosaik.DistributedLock.Protocol;
using Mosaik.Primitives;
using Mosaik.Waiting;

namespace Mosaik.DistributedLock.Driver;

/// <summary>The signals that a caller waits on after it has requested a lock.</summary>
[SuppressMessage("Design", "CA1001", Justification = "a source without a timer holds nothing, and its token outlives the handle")]
internal sealed class LockCaller(string name, TaskScheduler scheduler)
{
    /// <summary>The lock name that the application passed, escaped and truncated for use in messages.</summary>
    public string DisplayName => SettingText.Visible(name);

    /// <summary>The result of the request: held, unavailable or table full. It is null if the call has timed out.</summary>
    public Completion<ClaimEvent?> Result { get; } = new(scheduler);

    /// <summary>Completes when the request has been removed from the lock table, or when the lock group has stopped on this node.</summary>
    public Completion Removal { get; } = new(scheduler);

    /// <summary>Canceled to notify the application that it has lost the lock.</summary>
    public CancellationTokenSource LostSource { get; } = new();
}
