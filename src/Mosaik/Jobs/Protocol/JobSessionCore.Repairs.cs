using Mosaik.Groups.Protocol.Calls;
using Mosaik.Postcard;

namespace Mosaik.Jobs.Protocol;

// Enqueues the jobs again that the queue has dropped below level 4 (docs/protocol/jobs.md#feature-level-4). A sender's prediction misses a
// subscription that ends while its command is in flight, and the replicas must apply that command as a replica of 0.3 does.
//
// Every member sees the drop when it applies the command, and remembers the job until it applies a repair: a command of level 4 with that
// job. The sender repairs before it completes its requests. If the sender has crashed, the leader repairs.
//
// An outbox keeps its rows until the repair. Those rows prove that even an old drop is still outstanding, so their forwarder may adopt it.
internal sealed partial class JobSessionCore
{
    // The queue has already accepted the jobs, so a repair has no size limit. The members recognize a repair by this value.
    private const long RepairMaxBytes = long.MaxValue / 8;

    // A member of 0.3 can drop jobs without end.
    private const long MaxDroppedBytes = 16 * 1024 * 1024;

    // A log can have much older drops of 0.3, whose jobs an operator has enqueued again or given up.
    private const long MaxReplayedAgeMs = 10 * TimeSpan.MillisecondsPerMinute;

    public static readonly TimeSpan RepairDelay = TimeSpan.FromSeconds(5);

    private readonly List<DroppedJob> _droppedJobs = [];
    private long _droppedBytes;
    private TimeSpan _lastRepairAt;
    private int[]? _savedResults; // those of the in-flight command, whose reply a repair replaces

    /// <summary>When this session has started, in Unix milliseconds. The session repairs nothing without this value.</summary>
    public long? StartTime { get; set; }

    public int DroppedJobCount => _droppedJobs.Count;

    private IEnumerable<DroppedJob> RecentDrops => _droppedJobs.Where(drop => drop.IsAdopted || drop.Time >= StartTime - MaxReplayedAgeMs);

    private TimeSpan NextRepairAt => _droppedJobs.Count > 0 && _leaderSince is not null && RecentDrops.FirstOrDefault() is { } oldest
        ? (oldest.SeenAt > _lastRepairAt ? oldest.SeenAt : _lastRepairAt) + RepairDelay
        : TimeSpan.MaxValue;

    /// <summary>Whether the command that has created an outbox's receipt has dropped a job that is not repaired yet.</summary>
    public bool AwaitsRepair(ulong receiptToken) => _droppedJobs.Exists(drop => drop.ReceiptTokens.Contains(receiptToken));

    /// <summary>Makes this session repair the jobs of a receipt after its next command.</summary>
    public void AdoptDroppedJobs(ulong receiptToken) => _droppedJobs.ForEach(drop => drop.IsAdopted |= drop.ReceiptTokens.Contains(receiptToken));

    /// <summary>Returns a repair if one is due. The caller sends it after the in-flight command is applied, and before <see cref="OnExecuted"/>.</summary>
    public JobCommand? TakeRepair(TimeSpan now)
    {
        if (_droppedJobs.Count == 0 || _inFlightCommand is not { } command)
            return null;
        var bytes = 0L;
        var drops = RecentDrops
            .Where(drop => drop.IsAdopted || drop.Command.Session == _sessionId || (_leaderSince is not null && now >= drop.SeenAt + RepairDelay))
            .Take(JobLimits.MaxBatchItems).TakeWhile(drop => (bytes += drop.Job.Body.Length) - drop.Job.Body.Length < RequestQueue.MaxBatchBytes).ToArray();
        if (drops is [])
            return null;
        _lastRepairAt = now;
        _savedResults ??= FindResults(command);

        // The dropped job has taken its id, and counts as finished.
        return new JobCommand(
            Replica.Sessions.CreateCommandNumber(_sessionId, ++_lastCommandNumber), command.WorkerHeartbeat, _settings.Admission with { MaxBytes = RepairMaxBytes },
            Settlements: [], Array.ConvertAll(drops, drop => new NewJob(drop.Job.Body, Math.Max(0, drop.Job.DueAt - Replica.Time), ScheduleOccurrence: null)),
            Operations: [], Expirations: [])
        {
            Extension = new(JobOrigin.Publisher, Array.ConvertAll(drops, static drop => new JobDetails(JobConflict.ReplaceIfFinished, drop.Type)), Controls: [], Subscriptions: null)
            {
                KeepsUnsubscribedJobs = true,
            },
        };
    }

    /// <summary>Returns the results of the in-flight command, or null if they are unknown, or if one of its jobs still awaits a repair.</summary>
    private int[]? TakeResults(JobCommand command)
    {
        var results = _savedResults ?? FindResults(command);
        _savedResults = null;
        return _droppedJobs.Count > 0 && RecentDrops.Any(drop => drop.Command == command.Number) ? null : results;
    }

    private int[]? FindResults(JobCommand command) =>
        Replica.Sessions.FindReply(command.Number) is { } reply ? PostcardSerializer.Default.Decode<JobReply>(reply).Results : null;

    private void TrackDroppedJobs(JobCommand command, TimeSpan now)
    {
        ulong[]? receiptTokens = null;
        foreach (var (job, type) in Replica.LastDroppedJobs)
        {
            receiptTokens ??= FindReceiptTokens(command);
            _droppedJobs.Add(new(job, type, command.Number, receiptTokens, Replica.Time, now));
            _droppedBytes += job.CountBytes();
        }

        while (_droppedBytes > MaxDroppedBytes && _droppedJobs.Count > 1)
            ForgetDroppedJob(0);
        if (command is not { AdmissionSettings.MaxBytes: RepairMaxBytes, Settlements: [], Extension: { } extension } || FindResults(command) is not { } results)
            return;
        foreach (var (job, details, result) in command.Jobs.Zip(extension.Details, results))
        {
            var position = _droppedJobs.FindLastIndex(drop => drop.Type == details.Type && drop.Job.Body.AsSpan().SequenceEqual(job.Body));
            if (result >= 0 && position >= 0)
                ForgetDroppedJob(position);
        }
    }

    private ulong[] FindReceiptTokens(JobCommand command) =>
    [
        .. (command.Extension?.Controls ?? []).Select(control => control.Batch is { } batch ? Replica.Receipts.Find(batch.OutboxId)?.Token : null).OfType<ulong>(),
    ];

    private void ForgetDroppedJob(int position)
    {
        _droppedBytes -= _droppedJobs[position].Job.CountBytes();
        _droppedJobs.RemoveAt(position);
    }

    private void ForgetDroppedJobs()
    {
        _droppedJobs.Clear();
        _droppedBytes = 0;
    }

    private sealed record DroppedJob(StoredJob Job, string? Type, CommandNumber Command, ulong[] ReceiptTokens, long Time, TimeSpan SeenAt)
    {
        public bool IsAdopted { get; set; }
    }
}
