using Mosaik.Groups;
using static Mosaik.Primitives.TimeMath;

namespace Mosaik.Jobs.Protocol;

/// <summary>
/// One process's client session with a replicated work queue (docs/protocol/jobs.md#sessions). The session starts and cancels the jobs that
/// the queue assigns to this process, and sends one Raft command at a time. A command batches the application's requests, the results of
/// finished jobs (settlements) and the workers' capacity (offers). It also renews the lease under which this process holds its jobs.
/// </summary>
/// <remarks>
/// <para>This class does no I/O. Its caller calls <see cref="Advance"/> after every input, and again at the deadline that the method returns.
/// At <see cref="NextCommandAt"/>, the caller calls <see cref="TakeCommand"/>, retries the command until it is applied, and then calls
/// <see cref="OnExecuted"/>.</para>
/// <para>The feature level is the version of the command format. Level 2 adds an extension to each command.</para>
/// <para><c>TimeSpan</c> times are from the local monotonic clock; <c>time</c> is in Unix milliseconds.</para>
/// </remarks>
internal sealed partial class JobSessionCore
{
    private const int MaxRetryErrorLength = 500;

    // Limits how often the leader sends a command only to advance the queue's time.
    private static readonly TimeSpan MinTimeUpdateInterval = TimeSpan.FromMilliseconds(10);

    private readonly ulong _sessionId;
    private readonly SessionSettings _settings;
    private readonly LeaseTracker _leases;
    private readonly RequestQueue _requests;
    private HashSet<long> _discardedFencingTokens = [];
    private JobCommand? _inFlightCommand;
    private ulong _lastCommandNumber;
    private long _lastRenewalTicks, _wallClockMs;
    private TimeSpan _lastAppliedAt;

    public JobSessionCore(ulong id, SessionSettings settings)
    {
        (_sessionId, _settings) = (id, settings);
        _leases = new LeaseTracker(id, settings.Lease);
        _requests = new RequestQueue(settings.Admission.MaxBytes, settings.Timeout, Effects.CompletedRequests);
    }

    public QueueReplicaCore Replica { get; private set; } = new();

    /// <summary>The name under which other members and operators see this process.</summary>
    public string NodeName { get => field ?? _settings.Node; set; }

    public AdmissionSettings Admission => _settings.Admission;

    public JobEffects Effects { get; } = new();

    /// <summary>Whether the queue's group has activated feature level 2.</summary>
    public bool IsLevelTwoActive { get; set; }

    /// <summary>Whether the queue's group has activated feature level 4, so that commands may have jobs without a subscriber.</summary>
    public bool KeepsUnsubscribedJobs { get; set; }

    /// <summary>Whether a local worker's subscription cannot be sent until feature level 2 (the newer command format) is active.</summary>
    public bool IsAwaitingLevelTwo => !UsesLevelTwo && _workers.Exists(static worker => worker.Subscription is not null);

    /// <summary>
    /// The time at which this process next has a command to send. On the leader, an expiring lease or a delayed job that becomes due also
    /// requires a command. Zero means immediately, and MaxValue means that nothing is due.
    /// </summary>
    public TimeSpan NextCommandAt
    {
        get
        {
            if (_inFlightCommand is not null)
                return TimeSpan.MaxValue;

            // Results, and any change to the offers or subscriptions, are sent immediately.
            var localProcess = Replica.FindProcess(_sessionId);
            if (_attemptsToSettle.Count > 0 || MustCatchUp || !GetOffers().SequenceEqual(localProcess?.Heartbeat.Offers ?? []))
                return TimeSpan.Zero;
            if (UsesLevelTwo && FindChangedSubscriptions() is not null)
                return TimeSpan.Zero;
            var next = Min(_requests.GetNextSendTime(Replica), localProcess is null ? TimeSpan.MaxValue : GetRenewalTime(localProcess));
            if (_leaderSince is null)
                return next;
            var dueAt = Replica.NextDueAt; // when a delayed job becomes due or a dead letter expires
            if (dueAt != long.MaxValue)
            {
                // The queue's time advances only when a command is applied, so the leader must send one. MaxLeaseMs just caps the wait.
                var remainingMs = Math.Clamp(dueAt - Math.Max(Replica.Time, _wallClockMs), 0, JobLimits.MaxLeaseMs);
                next = Min(next, _lastAppliedAt + Max(MinTimeUpdateInterval, TimeSpan.FromMilliseconds(remainingMs)));
            }

            return Replica.Processes.Select(GetExpirationTime).Append(Min(next, NextRepairAt)).Min();
        }
    }

    private bool UsesLevelTwo => IsLevelTwoActive || Replica.FeatureLevel > 1;

    /// <summary>Records whether this process is the only possible member. Its lease then survives any pause, such as a breakpoint.</summary>
    public void SetSoleMember(bool isSoleMember) => _leases.SoleHolder = isSoleMember ? _sessionId : null;

    /// <summary>Records the wall-clock time, so that the leader sends a command if a clock jump has made a delayed job due.</summary>
    public void ObserveTime(long time) => _wallClockMs = time;

    /// <summary>Applies a committed command, from this or another process, to the local replica.</summary>
    public void Apply(JobCommand command, long time, TimeSpan now)
    {
        // A duplicate does not advance the queue's time, so it must not restart the wait for the next delayed job.
        var isNew = Replica.Sessions.IsNew(command.Number);
        Replica.Apply(command, time);
        if (isNew)
        {
            _lastAppliedAt = now;
            TrackDroppedJobs(command, now);
        }

        CheckApplications(command);
        TrackLease(command.Number.Session, now);
        foreach (var expiration in command.Expirations)
            TrackLease(expiration.Session, now);
    }

    /// <summary>Replaces the local replica with one that was loaded from a snapshot.</summary>
    public void InstallReplica(QueueReplicaCore replica, TimeSpan now)
    {
        // A renewal that is in both the old and the new state keeps its deadline, so that snapshots do not extend a crashed process's
        // lease.
        var previousProcesses = Replica.Processes;
        Replica = replica;
        _lastAppliedAt = now;
        _hasReplicaChanged = true;
        ForgetDroppedJobs(); // the snapshot may include their repair
        foreach (var process in previousProcesses.Concat(replica.Processes))
            TrackLease(process.Session, now);
    }

    /// <summary>
    /// Records that the queue's log is being replaced. A restored queue may have the current attempts too, but the restore may have discarded
    /// what their handlers wrote. These jobs are therefore returned to the queue, whatever their results are.
    /// </summary>
    public void OnHistoryDiscarded()
    {
        _discardedFencingTokens = [.. _attemptFencingTokens, .. _attemptsToSettle.Select(static attempt => attempt.Assignment.FencingToken)];
        ForgetDroppedJobs();
    }

    public void Submit(JobRequest request, TimeSpan now) => _requests.Add(request, now);

    /// <inheritdoc cref="RequestQueue.MustRefuseJob"/>
    public bool MustRefuseJob(TimeSpan now) => _requests.MustRefuseJob(now);

    /// <summary>
    /// Starts and cancels handlers, fails the requests that have timed out, and returns the next deadline. Time before
    /// <paramref name="timeoutsStartAt"/> does not count toward a request's timeout.
    /// </summary>
    public TimeSpan Advance(TimeSpan now, bool isLeader, TimeSpan timeoutsStartAt = default)
    {
        _leaderSince = isLeader ? _leaderSince ?? now : null;
        AdvanceWorkers(now);
        DetectIdleness(now);
        return Min(_requests.Expire(now, timeoutsStartAt), Min(NextWorkerDeadline, WakeDeadline));
    }

    public JobCommand TakeCommand(TimeSpan now)
    {
        _lastRenewalTicks = Math.Max(_lastRenewalTicks + 1, now.Ticks); // identifies this lease renewal, so it must be unique

        // The queue size up to which this batch's jobs are accepted. The command with which the replica catches up has no requests.
        var maxQueueBytes = MustCatchUp ? _settings.Admission.MaxBytes : _requests.StartBatch(Replica, now);

        // The extension (the fields of feature level 2) is built before the jobs, so that a concurrent cancellation can never leave a job
        // without the details that the extension holds for it.
        var extension = UsesLevelTwo || _requests.BatchRequiresLevelTwo ? _requests.BuildExtension(FindChangedSubscriptions()) : null;
        _inFlightCommand = new JobCommand(
            Replica.Sessions.CreateCommandNumber(_sessionId, ++_lastCommandNumber),
            new WorkerHeartbeat(NodeName, _lastRenewalTicks, LeaseMs, [.. GetOffers()]),
            _settings.Admission with { MaxBytes = maxQueueBytes },
            BuildSettlements(),
            _requests.BuildJobs(),
            _requests.BuildOperations(),
            FindExpiredLeases(now))
        {
            Extension = extension is not null && KeepsUnsubscribedJobs ? extension with { KeepsUnsubscribedJobs = true } : extension,
        };
        return _inFlightCommand;
    }

    /// <summary>Rebuilds the in-flight command for a retry. Requests that have since failed or been canceled are replaced with no-ops.</summary>
    public JobCommand RebuildCommand() => _inFlightCommand! with // called only while in flight
    {
        Settlements = Array.ConvertAll(_inFlightCommand.Settlements, ReturnIfDiscarded),
        Jobs = _requests.BuildJobs(),
        Operations = _requests.BuildOperations(),
        Extension = _inFlightCommand.Extension is { } extension
            ? extension with { Controls = _requests.BuildControls(), KeepsUnsubscribedJobs = extension.KeepsUnsubscribedJobs || KeepsUnsubscribedJobs }
            : null,
    };

    /// <summary>Returns the unsent command in a form that loses no job. Below feature level 4, the requests without a subscriber fail.</summary>
    public JobCommand KeepOrRefuseUnsubscribedJobs(JobCommand command, long time)
    {
        if (!KeepsUnsubscribedJobs)
            _requests.RefuseUnsubscribed(types => Replica.WouldDrop(types, command, time));
        return _inFlightCommand = RebuildCommand();
    }

    /// <summary>Handles the reply to the in-flight command, after the local replica has applied that command.</summary>
    public void OnExecuted(TimeSpan now)
    {
        if (_inFlightCommand is not { } command)
            return;
        _inFlightCommand = null;
        RemoveFulfilledDeclarations(command);
        if (TakeResults(command) is not { } results)
        {
            _requests.OnResults(default, now); // no reply is available; resending the job results is harmless
            return;
        }

        // The reply has one code for each settlement, followed by one for each request.
        OnSettled(results.AsSpan(0, command.Settlements.Length));
        _requests.OnResults(results.AsMemory(command.Settlements.Length), now);
        foreach (var worker in _workers)
        {
            if (Replica.FindProcess(_sessionId)?.FindOffer(worker.Offer.Group) is not null && Replica.FindGroup(worker.Offer.Group) is null)
                worker.IsStopping = worker.IsRejected = true; // the queue could not create the consumer group
        }
    }

    /// <summary>Fails all requests and cancels all handlers, because the queue's Raft group has stopped on this node.</summary>
    public void Close()
    {
        _requests.Expire(TimeSpan.MaxValue);
        foreach (var worker in _workers)
            (worker.IsStopping, worker.LeaveDeadline) = (true, TimeSpan.Zero);
        AdvanceWorkers(TimeSpan.MaxValue);
    }

    private LeaseExpiration[] FindExpiredLeases(TimeSpan now) => [.. Replica.Processes
        .Where(process => GetExpirationTime(process) <= now)
        .Select(static process => new LeaseExpiration(process.Session, process.Heartbeat.RenewalTicks))];

    private Settlement ReturnIfDiscarded(Settlement settlement) =>
        _discardedFencingTokens.Contains(settlement.Token) ? new(settlement.Token, Outcome.Returned, DelayMs: 0, Error: "") : settlement;

    private Settlement[] BuildSettlements()
    {
        var settlements = _attemptsToSettle.Take(JobLimits.MaxBatchItems).Select(static attempt => attempt.Settlement.GetValueOrDefault()).ToArray();
        var errorBytes = 0L;
        foreach (ref var settlement in settlements.AsSpan())
        {
            settlement = ReturnIfDiscarded(settlement);
            if (!UsesLevelTwo && settlement.Outcome == Outcome.Discarded)
                settlement = settlement with { Outcome = Outcome.DeadLetter }; // level 1 cannot discard a failed job
            if (settlement is { Outcome: not Outcome.DeadLetter, Error.Length: > MaxRetryErrorLength })
                settlement = settlement with { Error = JobText.Truncate(settlement.Error, MaxRetryErrorLength) };
            if (settlement.Outcome != Outcome.DeadLetter)
                continue;

            // The state machine of level 1 stores the error of a dead letter without checking the queue's size, so the sender has to check.
            // Other processes fill the free space concurrently, so use only a share of it. The replica may not list all of them, so assume
            // twice as many.
            var senderCount = 2 * (Replica.Processes.Count + 1);
            settlement = settlement with { Error = Replica.TruncateError(settlement.Error, _settings.Admission.MaxBytes, errorBytes, senderCount) };
            errorBytes += 2 * settlement.Error.Length; // UTF-16
        }

        return settlements;
    }

    /// <summary>Returns the subscriptions of the workers and their placeholders, or null if the queue already has these subscriptions.</summary>
    private Subscription[]? FindChangedSubscriptions()
    {
        var subscriptions = _workers.Select(static worker => worker.Subscription).OfType<Subscription>();
        Subscription[] desired = [.. subscriptions.Where(item => GetOffers().Any(offer => offer.Group == item.Group)), .. GetPlaceholders()];
        return desired.SequenceEqual(Replica.FindProcess(_sessionId)?.Subscriptions ?? [], Subscription.ValueComparer) ? null : desired;
    }
}

/// <summary>The settings of a <see cref="JobSessionCore"/>.</summary>
/// <param name="Node">The default name of this process.</param>
/// <param name="Lease">How long this process keeps its jobs without a renewal.</param>
/// <param name="Timeout">The timeout of a request.</param>
/// <param name="Admission">The rules by which the queue accepts this process's new jobs, such as the queue's size limit.</param>
internal sealed record SessionSettings(string Node, TimeSpan Lease, TimeSpan Timeout, AdmissionSettings Admission);
