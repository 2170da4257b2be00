using Mosaik.Jobs;
using Mosaik.Jobs.Protocol;
using Mosaik.Jobs.Protocol.Outbox;
using Mosaik.Simulation.Deployments;

namespace Mosaik.Simulation.Jobs;

/// <summary>
/// Compares a queue with a <see cref="QueueModel"/> after every command, and checks that the queue makes progress whenever no fault is
/// active. The queue starts at feature level 1. Ids expire during faults, leases differ by a factor of 33, and workers become idle.
/// </summary>
internal sealed class ControlWorld(ulong seed, RunOptions options) : LogWorld(seed, options)
{
    public const string RetiredGroup = "retired";

    /// <summary>The position of a batch's number in its token. The token of the receipt differs only in lower bits.</summary>
    public const int BatchNumberShift = 16;

    private const int WorkloadMs = 25_000, LargestJobBytes = 750;

    private static readonly TimeSpan Patience = TimeSpan.FromSeconds(3), Limit = TimeSpan.FromMinutes(15);

    private readonly QueueModel _model = new();
    private readonly List<OutboxJob> _outbox = [];
    private readonly List<int> _committedRows = [];
    private Dictionary<string, TimeSpan> _pendingSince = [];
    private TimeSpan _upgradeAt, _calmAt;
    private AdmissionSettings _admission = new(0, 0, []);
    private ulong _confirmedToken, _batches;
    private int _jobs, _jobsPerFollowUp;

    private bool IsUpgraded => Loop.Now >= _upgradeAt;

    /// <summary>Creates a job. Its payload is a unique index, followed by whether the handler enqueues a follow-up job.</summary>
    public JobRequest CreateJob(JobOrigin origin = JobOrigin.Publisher)
    {
        // If every job has a follow-up, the follow-ups are larger and never duplicates, so that only the reserve can drain a full queue.
        var padding = new byte[origin == JobOrigin.OwnHandler && _jobsPerFollowUp == 1 ? 100 : 0];
        var id = padding is [] && Random.OneIn(2) ? $"id{Random.NextBelow(4)}" : null;
        byte[] payload = [.. BitConverter.GetBytes(_jobs++), .. padding, (byte)(origin == JobOrigin.Publisher && Random.OneIn(_jobsPerFollowUp) ? 1 : 0)];
        var conflict = IsUpgraded ? Random.Pick(JobConflict.Ignore, JobConflict.Replace, JobConflict.Replace, JobConflict.ReplaceIfFinished) : JobConflict.Ignore;
        return new JobRequest
        {
            Job = new(JobBody.Encode(payload, id, Random.OneIn(3) ? $"key{Random.NextBelow(2)}" : null), Random.Pick(0, 0, 0, 300, 4000), null),
            Details = new(conflict, padding is [] ? Random.Pick("wanted", "other") : "wanted"),
            Origin = origin,
        };
    }

    /// <summary>Deletes the rows that a forwarder's replica shows as enqueued.</summary>
    public void OnForwarded(OutboxReceipt? receipt)
    {
        if (receipt?.PreviousToken != _confirmedToken)
            return;
        _outbox.RemoveAll(row => receipt.Ids.Contains(row.Id));
        _confirmedToken = receipt.Token;
    }

    protected override void Script()
    {
        var isLarge = Random.OneIn(50);
        _admission = new(isLarge ? 1 << 20 : Random.Pick(1500, 3000, 1 << 20, 1 << 20), Random.Pick(0, 2000), Random.OneIn(4) ? ["a", "b", RetiredGroup] : ["a", "b"]);
        _jobsPerFollowUp = Random.Pick(1, 4, 4, 20);
        _upgradeAt = Random.Milliseconds(0, Random.Pick(1, WorkloadMs));
        for (var i = 1 + Random.NextBelow(3); i > 0; i--)
            StartProcess();
        if (isLarge)
            Repeat(1200, TimeSpan.Zero, 1, process => process.Submit(CreateJob()));
        for (var burst = 0; burst < 3; burst++)
        {
            var start = Random.Milliseconds(0, WorkloadMs - 3000);
            Repeat(Random.Pick(2, 20), start, 1500, process => process.Submit(CreateJob()));
            Repeat(Random.Pick(0, 10), start, 3000, Administer);
            Repeat(Random.NextBelow(3), start, 1500, _ => CommitRow());
            Repeat(Random.NextBelow(2), start, 3000, Random.OneIn(4) ? Deploy : process => Break(process, Random.Pick(3000, 20_000)));
        }

        After(default, Watch);
    }

    protected override SessionProcess CreateProcess(int index)
    {
        _calmAt = Loop.Now;
        return new ControlProcess(this, index, _admission) { IsLearner = index == 1 && Loop.Now == TimeSpan.Zero };
    }

    protected override void OnFault(FaultKind kind) => _calmAt = Loop.Now;

    protected override void Apply(JobCommand command, long time)
    {
        var isNew = Table.Sessions.IsNew(command.Number);
        Table.Apply(command, time);
        if (isNew)
            _model.Follow(command, Table);
        Check(IsUpgraded || Table.FeatureLevel == 1, "an upgrade alone activates no level", command);
        Check(command.AdmissionSettings.MaxBytes <= _admission.MaxBytes + Math.Max(_admission.MaxBytes / 4, 2 * LargestJobBytes), "the reserve is bounded", command.AdmissionSettings);
    }

    private void Repeat(int count, TimeSpan start, int spreadMs, Action<SessionProcess> action)
    {
        for (var i = 0; i < count; i++)
            After(start + Random.Milliseconds(0, spreadMs), () => Any(action));
    }

    private void Administer(SessionProcess process)
    {
        var (group, number) = (Random.Pick<string?>(null, "a", "b"), Random.OneIn(3) ? 0 : Math.Max(1, _model.LastNumber - Random.NextBelow(6)));
        process.Submit(Random.NextBelow(IsUpgraded ? 12 : 3) switch
        {
            0 or 1 => new() { Operation = new(Random.Pick(Verb.Requeue, Verb.Requeue, Verb.Remove), group ?? "", number, "") },
            2 => new() { Operation = new(Verb.RemoveGroup, RetiredGroup, 0, "") },
            3 or 4 => new() { Control = new(ControlVerb.Remove) { Group = group, Number = number, State = (JobState)Random.NextBelow(4) } },
            5 => new() { Control = new(ControlVerb.RunNow) { Group = group, Number = number } },
            6 => new() { Control = new(Random.Pick(ControlVerb.Pause, ControlVerb.Resume)) { Group = group } },
            7 => new() { Control = new(ControlVerb.LimitConcurrency) { Number = Random.NextBelow(3) } },
            _ => new() { Control = new(ControlVerb.Cancel) { Id = $"id{Random.NextBelow(4)}" } },
        });
    }

    private void CommitRow()
    {
        _committedRows.Add(_jobs);
        _outbox.Add(new((uint)_jobs, new PreparedJob(JobBody.Encode([.. BitConverter.GetBytes(_jobs++), 0]), 0, default).Encode(), 0));
    }

    private void Watch()
    {
        foreach (var process in IsUpgraded && _outbox.Count > 0 ? Processes : [])
            process.Submit(new() { Control = new(ControlVerb.Forward) { Batch = new(1, _confirmedToken, (++_batches << BatchNumberShift) | 1, [.. _outbox]) } });
        CheckLiveness();
        if (Loop.Now.TotalMilliseconds > WorkloadMs)
        {
            if (_model.Jobs.Count == 0 && _outbox.Count == 0 && Processes.TrueForAll(static process => process.OpenCalls == 0))
            {
                Check(_committedRows.TrueForAll(_model.Enqueued.Contains), "a committed row is enqueued", _committedRows.Count);
                Finish();
                return;
            }

            Check(Loop.Now < Limit, "the queue drains", string.Join(", ", _model.Jobs.Take(5)));
            Any(RemoveObstacles);
        }

        After(TimeSpan.FromMilliseconds(500), Watch);
    }

    private void RemoveObstacles(SessionProcess process)
    {
        if (_model.Paused.Count > 0)
            process.Submit(new() { Control = new(ControlVerb.Resume) });
        if (_model.Jobs.Exists(static job => job.Group == RetiredGroup))
            process.Submit(new() { Operation = new(Verb.RemoveGroup, RetiredGroup, 0, "") });
        if (_model.Jobs.Exists(static job => job.IsDead))
            process.Submit(new() { Operation = new(Verb.Remove, "", 0, "") });
    }

    private void CheckLiveness()
    {
        Dictionary<string, TimeSpan> pending = [];
        if (Leader is null || Processes.Exists(static process => !process.IsConnected || process.IsStalled))
            _calmAt = Loop.Now;
        var workers = Processes.Cast<ControlProcess>().ToList();
        foreach (var process in workers)
        {
            foreach (var worker in process.Session.Workers.Where(static worker => !worker.IsStopping && worker.RunningHandlerCount < worker.Offer.Slots))
            {
                if (_model.HasRunnableJob(worker.Offer.Group, Time))
                    Expect("idle workers get waiting jobs", $"{process} in {worker.Offer.Group} after {process.CountStarts(worker.Offer.Group)} jobs", Patience);
            }
        }

        foreach (var attempt in Table.RunningJobs)
        {
            var presence = Table.FindProcess(attempt.Session)!.Heartbeat; // a running job has a holder
            Check(presence.LeaseMs < JobLimits.MinIdleLeaseMs, "no job runs under an idle lease", attempt);
            if (workers.Find(process => process.ToString() == presence.Node) is not { } owner)
                Expect("a crashed worker's lease expires", $"{attempt.FencingToken}", Patience + TimeSpan.FromMilliseconds(presence.LeaseMs * 2));
            else if (!owner.Handlers.TryGetValue(attempt.FencingToken, out var handler))
                Expect("an assigned job starts", $"{attempt.FencingToken}", Patience);
            else if (!handler.IsHandlerCanceled && _model.Jobs.Exists(job => job.Attempt?.FencingToken == attempt.FencingToken && job.IsCanceled))
                Expect("a canceled handler is signaled", $"{attempt.FencingToken}", Patience);
        }

        _pendingSince = pending;

        void Expect(string invariant, string subject, TimeSpan within)
        {
            var since = pending[invariant + subject] = _pendingSince.GetValueOrDefault(invariant + subject, Loop.Now);
            Check(Loop.Now - since <= within || Loop.Now - _calmAt <= within, invariant, subject);
        }
    }
}
