using System.Runtime.InteropServices;
using Mosaik.Groups.Protocol.Calls;
using PolyType;

namespace Mosaik.Jobs.Protocol;

/// <summary>
/// The single Raft command type of a work queue (docs/protocol/jobs.md#commands). One command batches everything that a process has to send:
/// its heartbeat, the results of the jobs that it has run (settlements), new jobs, administrative operations, and expired leases.
/// </summary>
/// <remarks>Each command carries the settings that apply to its requests, so releases with different settings can share a queue.</remarks>
[GenerateShape]
internal sealed partial record JobCommand(
    CommandNumber Number, WorkerHeartbeat WorkerHeartbeat, AdmissionSettings AdmissionSettings,
    Settlement[] Settlements, NewJob[] Jobs, QueueOperation[] Operations, LeaseExpiration[] Expirations)
{
    /// <summary>
    /// The fields that version 2 of the command format (feature level 2) adds, or null at level 1. They include the controls, which are the
    /// administrative requests that <see cref="QueueOperation"/> cannot express. <see cref="JobCommandCodec"/> encodes these fields.
    /// </summary>
    [PropertyShape(Ignore = true)]
    public CommandExtension? Extension { get; init; }

    /// <summary>Whether the command is within the bounds that the state machine relies on.</summary>
    public bool IsValid() => HasValidSender() && MatchesFeatureLevel() && HasValidLeaseAndOffers() && HasValidSettings() && HasValidItems();

    // The limit on RenewalTicks leaves room to add a lease duration without overflow.
    private bool HasValidSender() => WorkerHeartbeat
        is { Node.Length: <= JobLimits.MaxNameLength, Offers.Length: <= JobLimits.MaxConsumerGroups, RenewalTicks: >= 0 and <= long.MaxValue / 2 };

    private bool MatchesFeatureLevel() => Extension is null ? !RequiresLevelTwo() : Extension.IsValid(Jobs.Length);

    private bool HasValidLeaseAndOffers() => WorkerHeartbeat.LeaseMs is > 0 and <= JobLimits.MaxLeaseMs
        && Array.TrueForAll(WorkerHeartbeat.Offers, static offer => IsValidName(offer.Group) && offer.Slots is >= 0 and <= JobLimits.MaxConcurrency)
        && (WorkerHeartbeat.Offers.Length < 2
            || WorkerHeartbeat.Offers.DistinctBy(static offer => offer.Group, StringComparer.Ordinal).Count() == WorkerHeartbeat.Offers.Length);

    private bool HasValidSettings() =>
        AdmissionSettings is { Groups.Length: <= JobLimits.MaxConsumerGroups, DeduplicationWindowMs: >= 0 and <= JobLimits.MaxDelayMs }
        && Array.TrueForAll(AdmissionSettings.Groups, IsValidName);

    private bool HasValidItems() => Math.Max(Math.Max(Settlements.Length, Jobs.Length), Operations.Length) <= JobLimits.MaxBatchItems
        && Array.TrueForAll(Settlements, IsValidSettlement)
        && Array.TrueForAll(Jobs, IsValidJob)
        && Array.TrueForAll(Operations, IsValidOperation);

    private bool RequiresLevelTwo() => Array.Exists(Jobs, static job => JobBody.HasCustomHeaders(job.Body))
        || Array.Exists(Settlements, static settlement => settlement.Outcome == Outcome.Discarded);

    private static bool IsValidSettlement(Settlement settlement) =>
        settlement is { Outcome: <= Outcome.Discarded, DelayMs: >= 0 and <= JobLimits.MaxDelayMs, Error.Length: <= JobLimits.MaxErrorLength };

    private static bool IsValidJob(NewJob job) => job.DelayMs is >= 0 and <= JobLimits.MaxDelayMs && JobBody.IsValid(job.Body)
        && job.ScheduleOccurrence is null or { Name.Length: <= JobLimits.MaxNameLength, Definition.Length: <= JobLimits.MaxTextLength, Time: >= 0 };

    private static bool IsValidOperation(QueueOperation operation) =>
        operation is { Verb: <= Verb.AddSchedule, Name.Length: <= JobLimits.MaxNameLength, Definition.Length: <= JobLimits.MaxTextLength };

    // The public API also rejects invisible characters. That check is omitted here, because it depends on the runtime's Unicode version and
    // could give different results on different replicas.
    private static bool IsValidName(string text) => text.Length is > 0 and <= JobLimits.MaxNameLength;
}

/// <summary>A heartbeat that renews the sender's lease and replaces the sender's list of workers.</summary>
/// <param name="Node">The name of the sender, for operators.</param>
/// <param name="RenewalTicks">The sender's monotonic time in ticks.</param>
/// <param name="LeaseMs">The duration of the sender's lease.</param>
/// <param name="Offers">The sender's workers.</param>
internal sealed record WorkerHeartbeat(string Node, long RenewalTicks, long LeaseMs, WorkerOffer[] Offers);

/// <summary>
/// A worker's offer to run up to <c>Slots</c> jobs of a consumer group concurrently. A job becomes a dead letter once process crashes have
/// interrupted it <c>MaxCrashes</c> times.
/// </summary>
internal readonly record struct WorkerOffer(string Group, int Slots, int MaxCrashes);

/// <summary>
/// The sender's settings for admitting new jobs: the queue size limit, the deduplication window, and the consumer groups to create if they
/// do not exist.
/// </summary>
internal sealed record AdmissionSettings(long MaxBytes, long DeduplicationWindowMs, string[] Groups);

/// <summary>The result of one attempt to run a job. <c>Token</c> is the attempt's fencing token, and <c>DelayMs</c> delays a retry.</summary>
internal readonly record struct Settlement(long Token, Outcome Outcome, long DelayMs, string Error);

/// <summary>A job to enqueue. The occurrence is null unless the job is recurring.</summary>
internal readonly record struct NewJob(byte[] Body, long DelayMs, ScheduleOccurrence? ScheduleOccurrence);

/// <summary>One run of a recurring job, scheduled for <c>Time</c> in Unix milliseconds. <c>Definition</c> is the schedule as a string.</summary>
internal sealed record ScheduleOccurrence(string Name, string Definition, long Time);

/// <summary>An administrative request.</summary>
/// <param name="Verb">The action.</param>
/// <param name="Name">The consumer group, or the schedule to add. For dead letters, an empty name selects all consumer groups.</param>
/// <param name="Number">The job number of a dead letter, or 0 for all dead letters.</param>
/// <param name="Definition">The schedule to add, as a string. Empty for other actions.</param>
internal sealed record QueueOperation(Verb Verb, string Name, long Number, string Definition);

/// <summary>Expires the lease of the process with the id <c>Session</c>, unless it has renewed the lease after <c>RenewalTicks</c>.</summary>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct LeaseExpiration(ulong Session, long RenewalTicks);

/// <summary>One result for each settlement, job, operation and control of a command, in that order.</summary>
[GenerateShape]
internal sealed partial record JobReply(int[] Results)
{
    /// <summary>The job is a duplicate, the settlement is stale, or the operation matched nothing.</summary>
    public const int Ignored = 0;

    public const int Accepted = 1, Full = -1, TooManyGroups = -2, GroupInUse = -3;

    /// <summary>Results that the sending process, rather than the state machine, reports when a request times out.</summary>
    public const int NotSubmitted = -4, Unknown = -5;

    /// <summary>The job exceeds a consumer group's quota. It fails immediately, because waiting would block other groups' jobs.</summary>
    public const int GroupFull = -6;

    /// <summary>The sending process has refused the request, because the queue would drop its job.</summary>
    public const int Unsubscribed = -7;
}

internal enum Outcome : byte
{
    Completed,
    Retry,
    DeadLetter,

    /// <summary>The job was not started, was canceled or was postponed. The attempt is not counted.</summary>
    Returned,

    /// <summary>The worker's application version cannot deserialize the job. The attempt is not counted.</summary>
    Declined,

    /// <summary>The job has failed permanently, and is deleted instead of becoming a dead letter. Requires feature level 2.</summary>
    Discarded,
}

/// <summary>The action of a <see cref="QueueOperation"/>. Requeue and Remove apply to dead letters.</summary>
internal enum Verb : byte
{
    Requeue,
    Remove,
    RemoveGroup,
    AddSchedule,
}
