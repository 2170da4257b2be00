using Mosaik.Groups.Protocol;

namespace Mosaik.Groups.Driver.Ports;

/// <summary>
/// The jobs that an application's state machine has enqueued, until their queues have them (docs/protocol/outbox.md#state-machines). Only the
/// group's event loop calls the methods, unless they say otherwise.
/// </summary>
internal interface IGroupOutbox : IJobSink
{
    /// <summary>The estimated heap size of the waiting jobs. Thread-safe.</summary>
    long Bytes { get; }

    /// <summary>The names of the declared work queues. Thread-safe.</summary>
    IReadOnlyCollection<string> Queues { get; }

    /// <summary>The feature level of this member's commands. Thread-safe.</summary>
    int Level => OutboxHeader.BaseLevel + Queues.Count;

    /// <summary>Starts to forward jobs, until the group stops. Called once, before the loop starts.</summary>
    void Start(GroupDriver group);

    /// <summary>Briefly forwards the waiting jobs before a graceful close, and logs those that no member can forward. Thread-safe.</summary>
    Task PrepareToLeaveAsync();

    /// <summary>Returns the <see cref="OutboxHeader"/> for the commands of a call. Thread-safe.</summary>
    byte[] CreateHeader();

    /// <summary>Returns the error for new commands if waiting jobs have used up a quota, and otherwise null. Thread-safe.</summary>
    QuotaExceededException? CheckQuota(long commandBytes);

    /// <summary>Returns a queue of the header that this member has not declared, or null.</summary>
    string? FindUndeclaredQueue(in OutboxHeader header);

    /// <summary>Announces the command to which the jobs until <see cref="EndCommand"/> belong.</summary>
    void BeginCommand(in OutboxHeader header, ulong index);

    void EndCommand();

    bool IsValidAcknowledgement(ReadOnlySpan<byte> payload);

    void Acknowledge(ReadOnlySpan<byte> payload);

    /// <summary>Returns the chunks that precede the rest of a snapshot. Later commands do not affect them.</summary>
    IEnumerable<ReadOnlyMemory<byte>> Save();

    /// <summary>Replaces the jobs with those at the start of a snapshot, and dequeues their chunks.</summary>
    void Load(Queue<ReadOnlyMemory<byte>> chunks);

    /// <summary>Drops all jobs, because the member has discarded its log.</summary>
    void Reset();
}
