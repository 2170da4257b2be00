using Mosaik.Groups;
using Mosaik.Groups.Protocol;

namespace Mosaik.Collections.Driver;

/// <summary>
/// The state machine of a data type, such as a table, that builds on collection handles but defines its own commands and revisions.
/// </summary>
internal interface ICustomStateMachine : IStateMachine<byte[], Unit, Unit, bool>, IBuiltInMachine<byte[]>
{
    /// <summary>Whether a watch can resume without the previous state, and therefore releases that state while the replica is unloaded.</summary>
    bool ResumesWatchWithoutState { get; }

    /// <summary>A task that completes when the group has stopped and the state machine's background loops have exited.</summary>
    Task Completion { get; }

    /// <summary>Whether a table's transactional outbox has jobs that are yet to be forwarded to a work queue.</summary>
    bool HasOutboxJobs { get; }

    /// <summary>Starts the background loops. Called after the group has been created.</summary>
    void Start();

    /// <inheritdoc cref="Services.Driver.ServiceInstance.PrepareToLeaveAsync"/>
    Task PrepareToLeaveAsync();

    /// <summary>
    /// Creates an empty scratch replica for a migration's dry run. The returned function applies a command to that replica and returns the
    /// resulting item count.
    /// </summary>
    Func<byte[], int> CreateScratchReplica();
}
