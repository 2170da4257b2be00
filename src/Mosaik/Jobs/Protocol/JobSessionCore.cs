using Mosaik.Groups;
using Mosaik.Postcard;
using static Mosaik.Primitives.TimeMath;

namespace Mosaik.Jobs.Protocol;

/// <summary>
/// One process's client session with a work queue (docs/protocol/jobs.md#sessions). The session batches requests and job results into
/// commands, renews its lease, and starts and cancels the jobs that the replicated state assigns to this process. All <c>TimeSpan</c> times
/// are from the local monotonic clock.
/// </summary>
/// <remarks>
/// The driver calls <see cref="Advance"/> after every input, and again at the deadline that the method returns. When
/// <see cref="NextCommandAt"/> is reached, the driver calls <see cref="TakeCommand"/>, retries the command until it is applied, and then
/// calls <see cref="OnExecuted"/>.
/// </remarks>
internal sealed partial class JobSessionCore
{
    private const int RetryErrorLength = 500;

    private static readonly TimeSpan MinTickInterval = TimeSpan.FromMilliseconds(10);

    private readonly ulong _id;
    private readonly SessionSettings _settings;
    private readonly LeaseTracker _leases;
    private readonly RequestQueue _requests;
    private JobCommand? _inFlight;
    private ulong _lastNumber;
    private long _lastRenewal, _observedTime;
    private TimeSpan _appliedAt;

    public JobSessionCore(ulong id, SessionSettings settings)
    {
        (_id, _settings) = (id, settings);
        _leases = new LeaseTracker(id, settings.Lease);
        _requests = new RequestQueue(settings.Admission.MaxBytes, settings.Timeout, Effects.Answered);
    }

    public JobTableCore Table { get; private set; } = new();

    /// <summary>The name under which other members and operators see this process.</summary>
    public string NodeName { get => field ?? _settings.Node; set; }

    public JobEffects Effects { get; } = new();

    /// <summary>Whether a local worker has a subscription that cannot be sent before feature level 2 is active.</summary>
    public bool AwaitsLevel => Table.Level == 1 && _workers.Exists(static worker => worker.Subscription is not null);

    /// <summary>
    /// The time at which this process next has a command to send. Only the leader sends commands in order to expire leases or to make
    /// delayed jobs ready.
    /// </summary>
    public TimeSpan NextCommandAt
    {
        get
        {
            if (_inFlight is not null)
                return TimeSpan.MaxValue;
            var own = Table.FindHolder(_id);
            if (_settling.Count > 0 || !Offers().SequenceEqual(own?.Presence.Offers ?? []) || (Table.Level > 1 && FindChangedSubscriptions() is not null))
                return TimeSpan.Zero;
            var next = Min(_requests.NextSend(Table), own is null ? TimeSpan.MaxValue : GetRenewalTime(own));
            if (_leaderSince is null)
                return next;
            if (Table.NextDue is not long.MaxValue and var due)
                next = Min(next, _appliedAt + Max(MinTickInterval, TimeSpan.FromMilliseconds(Math.Clamp(due - Math.Max(Table.Time, _observedTime), 0, JobLimits.LeaseMs))));
            return Table.Holders.Select(GetExpirationTime).Append(next).Min();
        }
    }

    /// <inheritdoc cref="LeaseTracker.SoleHolder"/>
    public void SetSoleMember(bool isSoleMember) => _leases.SoleHolder = isSoleMember ? _id : null;

    /// <summary>Records the wall-clock time, so that the leader sends a command if a clock jump has made a delayed job due.</summary>
    public void ObserveTime(long time) => _observedTime = time;

    /// <summary>Applies a committed command, from this or another process, to the local replica.</summary>
    public void Apply(JobCommand command, long time, TimeSpan now)
    {
        // A duplicate does not advance the queue's time, so it must not restart the wait for the next delayed job.
        if (Table.Sessions.IsNew(command.Number))
            _appliedAt = now;
        Table.Apply(command, time);
        TrackLease(command.Number.Session, now);
        foreach (var expiration in command.Expirations)
            TrackLease(expiration.Session, now);
    }

    /// <summary>Replaces the local replica with one that was loaded from a snapshot.</summary>
    public void Install(JobTableCore table, TimeSpan now)
    {
        // A renewal that is in both the old and the new state keeps its deadline, so that snapshots do not extend a crashed process's
        // lease.
        var previous = Table.Holders;
        (Table, _appliedAt, _hasTableChanged) = (table, now, true);
        foreach (var holder in previous.Concat(table.Holders))
            TrackLease(holder.Session, now);
    }

    public void Submit(JobRequest request, TimeSpan now) => _requests.Add(request, now);

    public TimeSpan Advance(TimeSpan now, bool isLeader, TimeSpan timeoutsStartAt = default)
    {
        _leaderSince = isLeader ? _leaderSince ?? now : null;
        AdvanceWorkers(now);
        DetectIdleness(now);
        return Min(_requests.Expire(now, timeoutsStartAt), NextWorkerDeadline);
    }

    public JobCommand TakeCommand(TimeSpan now)
    {
        _lastRenewal = Math.Max(_lastRenewal + 1, now.Ticks);
        var maxBytes = _requests.Take(Table, now);

        // The extension is built before the jobs, so that a concurrent cancellation can never leave a job without its details.
        var extension = Table.Level > 1 || _requests.NeedsExtension ? _requests.BuildExtension(FindChangedSubscriptions()) : null;
        return _inFlight = new JobCommand(
            Table.Sessions.CreateCommandNumber(_id, ++_lastNumber),
            new Presence(NodeName, _lastRenewal, LeaseMs, [.. Offers()]),
            _settings.Admission with { MaxBytes = maxBytes },
            BuildSettlements(),
            _requests.BuildJobs(),
            _requests.BuildOperations(),
            [.. Table.Holders.Where(holder => GetExpirationTime(holder) <= now).Select(static holder => new Expiration(holder.Session, holder.Presence.Renewal))])
        {
            Extension = extension,
        };
    }

    /// <summary>Rebuilds the in-flight command for a retry. Requests that have since failed or been canceled are replaced with no-ops.</summary>
    public JobCommand RebuildCommand() => _inFlight! with // called only while in flight
    {
        Jobs = _requests.BuildJobs(),
        Operations = _requests.BuildOperations(),
        Extension = _inFlight.Extension is { } extension ? extension with { Controls = _requests.BuildControls() } : null,
    };

    /// <summary>Handles the reply to the in-flight command, after the local replica has applied that command.</summary>
    public void OnExecuted(TimeSpan now)
    {
        if (_inFlight is not { } command)
            return;
        _inFlight = null;
        if (Table.Sessions.ReplyTo(command.Number) is not { } reply)
        {
            _requests.OnResults(default, now); // no reply is available; resending the job results is harmless
            return;
        }

        var results = PostcardSerializer.Default.Decode<JobReply>(reply).Results;
        OnSettled(results.AsSpan(0, command.Settlements.Length));
        _requests.OnResults(results.AsMemory(command.Settlements.Length), now);
        foreach (var worker in _workers)
        {
            if (Table.FindHolder(_id)?.OfferFor(worker.Offer.Group) is not null && Table.FindGroup(worker.Offer.Group) is null)
                worker.IsStopping = worker.IsRejected = true;
        }
    }

    /// <summary>Fails all calls and cancels all handlers, because the group has stopped on this node.</summary>
    public void Close()
    {
        _requests.Expire(TimeSpan.MaxValue);
        foreach (var worker in _workers)
            (worker.IsStopping, worker.LeavesAt) = (true, TimeSpan.Zero);
        AdvanceWorkers(TimeSpan.MaxValue);
    }

    private Settlement[] BuildSettlements()
    {
        var (settlements, errorBytes) = (_settling.Take(JobLimits.BatchItems).Select(static attempt => attempt.Settlement.GetValueOrDefault()).ToArray(), 0L);
        foreach (ref var settlement in settlements.AsSpan())
        {
            if (Table.Level == 1 && settlement.Outcome == Outcome.Discarded)
                settlement = settlement with { Outcome = Outcome.Dead };
            if (settlement is { Outcome: not Outcome.Dead, Error.Length: > RetryErrorLength })
                settlement = settlement with { Error = JobText.Shorten(settlement.Error, RetryErrorLength) };
            if (settlement.Outcome != Outcome.Dead)
                continue;

            // The state machine of level 1 stores the error of a dead letter without checking the queue's size, so the sender has to check.
            // The sender takes less than an equal share of the space, because its replica may not show all workers yet.
            settlement = settlement with { Error = Table.FitError(settlement.Error, _settings.Admission.MaxBytes, errorBytes, 2 * (Table.Holders.Count + 1)) };
            errorBytes += 2 * settlement.Error.Length;
        }

        return settlements;
    }

    /// <summary>Returns the subscriptions of the registered workers, or null if the queue already has these subscriptions.</summary>
    private Subscription[]? FindChangedSubscriptions()
    {
        Subscription[] wanted = [.. _workers.Select(static worker => worker.Subscription).OfType<Subscription>().Where(item => Offers().Any(offer => offer.Group == item.Group))];
        return wanted.SequenceEqual(Table.FindHolder(_id)?.Subscriptions ?? [], Subscription.ByValue) ? null : wanted;
    }
}

/// <summary>The settings of one process's session.</summary>
internal sealed record SessionSettings(string Node, TimeSpan Lease, TimeSpan Timeout, Admission Admission);
