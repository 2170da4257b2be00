using System.Diagnostics.CodeAnalysis;
using Mosaik.DistributedLock.Protocol;
using Mosaik.Primitives;
using Mosaik.Waiting;

namespace Mosaik.DistributedLock.Driver;

/// <summary>What somebody waits for who has asked for a lock.</summary>
[SuppressMessage("Design", "CA1001", Justification = "a source without a timer holds nothing, and its token outlives the handle")]
internal sealed class LockCaller(string name, TaskScheduler scheduler)
{
    /// <summary>The name that the application gave, escaped and shortened for messages.</summary>
    public string Label => SettingText.Visible(name);

    /// <summary>Held, taken or full.</summary>
    public Completion<ClaimNews> Answer { get; } = new(scheduler);

    /// <summary>The table does not have the request any more, or nobody here can tell.</summary>
    public Completion Gone { get; } = new(scheduler);

    public CancellationTokenSource Lost { get; } = new();
}
