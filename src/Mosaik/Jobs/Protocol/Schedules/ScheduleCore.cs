using System.Runtime.InteropServices;

namespace Mosaik.Jobs.Protocol.Schedules;

/// <summary>
/// Decides which changes one node proposes to a work queue's cron schedules (docs/protocol/schedules.md). Every change is a
/// compare-and-swap, so any number of nodes can propose the same change. Wall times are Unix milliseconds.
/// </summary>
/// <remarks>
/// A schedule is either set at run time with a stored <c>Job</c>, which any node can enqueue, or declared in application code. A declared
/// schedule has no stored job, so only nodes with the same declaration can run it. Its <i>owner</i> is the application that declares it.
/// Its <i>declarer</i> is the one node that stored its rule (cron expression, time zone and policies).
/// <para>
/// During a rolling update, nodes declare different schedules. <see cref="Plan"/> therefore first reconciles each stored schedule with the
/// local declaration, and enqueues a due occurrence only if that changes nothing.
/// </para>
/// <para>
/// A declarer is <i>gone</i> if it is disconnected or has missed an occurrence. This node then takes over: it stores its own rule or, if it
/// declares none, retires the schedule. A retired schedule (<c>RetiredAt</c> is not 0) does not run, but is kept in case of a rollback.
/// </para>
/// </remarks>
/// <param name="localNodeHash">The hash of this node's id.</param>
/// <param name="startWallTime">
/// The time from which declarations apply if a test controls the wall clock. Null derives that time from the monotonic clock, so that a
/// wrong wall clock at startup has no lasting effect.
/// </param>
internal sealed class ScheduleCore(ulong localNodeHash, long? startWallTime = null)
{
    public const int MaxInFlight = 64;

    private const long MissedThresholdMs = 60_000; // an occurrence that is later than this counts as missed
    private const long OverdueThresholdMs = 300_000, RetiredRetentionMs = 30 * TimeSpan.MillisecondsPerDay;

    // Declare makes the hash of every application odd, so no application owns a schedule with this ApplicationHash.
    private const ulong NoOwner = 2;

    // Followers give the leader this much time to run a schedule that any node can run, so that each payload is usually sent only once.
    private const long FollowerDelayMs = 2000;

    // If the last occurrence stays more than MaxClockRewindMs in the future for RestartDelay, the schedule restarts from the corrected
    // time. After a smaller or briefer backward clock jump, the schedule waits instead, so that no occurrence runs twice.
    private const long MaxClockRewindMs = 50_000, ClockJumpToleranceMs = MaxClockRewindMs / 10;
    private static readonly TimeSpan RestartDelay = TimeSpan.FromSeconds(20);

    private static readonly TimeSpan TakeoverDelay = TimeSpan.FromSeconds(5), RetryDelay = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan MaxRolloutDuration = TimeSpan.FromHours(1);

    private readonly Dictionary<string, ScheduleTimers> _timersByName = new(StringComparer.Ordinal);
    private readonly HashSet<string> _inFlightNames = new(StringComparer.Ordinal);
    private readonly SortedList<string, ScheduleDeclaration> _declarations = new(StringComparer.Ordinal);

    // A schedule is "starting" until this process has reconciled it with its declarations for the first time. Null before the first plan.
    private HashSet<string>? _startingNames;
    private ulong? _applicationHash;
    private TimeSpan _declaredAt;

    /// <summary>The wall-clock time at which this node next has an occurrence to enqueue, according to the last plan.</summary>
    public long NextDueAt { get; private set; }

    /// <summary>The number of schedules whose occurrence was more than five minutes late in the last plan.</summary>
    public int OverdueCount { get; private set; }

    /// <summary>The number of stored schedules that this node declared differently or omitted in the last plan.</summary>
    public int OverriddenCount { get; private set; }

    public ScheduleDeclaration? FindDeclaration(string name) => _declarations.GetValueOrDefault(name);

    /// <summary>Whether <see cref="Plan"/> must run. After the last schedule is deleted, it may still have to reset the overdue count.</summary>
    public bool HasWork(ScheduleSet schedules) => schedules.ByName.Count > 0 || _declarations.Count > 0 || OverdueCount > 0;

    /// <summary>
    /// Sets all schedules that this node's application declares. A null application withdraws the declarations, as during a shutdown.
    /// </summary>
    public void Declare(string? application, IEnumerable<ScheduleDeclaration> declarations, TimeSpan now)
    {
        _applicationHash = application is null ? null : LevelOneSchedules.Hash(application) | 1;
        _declaredAt = now;
        _startingNames = null;
        _declarations.Clear();
        foreach (var declaration in declarations)
            _declarations.Add(declaration.Name, declaration);
    }

    /// <summary>Returns the changes to propose now. The caller must report each result to <see cref="OnProposalFinished"/>.</summary>
    public List<ScheduleChange> Plan(ScheduleSet schedules, ScheduleInput input)
    {
        var schedulesByName = schedules.ByName;
        var changes = new List<ScheduleChange>();
        NextDueAt = CronSchedule.Never;
        OverdueCount = OverriddenCount = 0;
        _startingNames ??= [with(StringComparer.Ordinal), .. _declarations.Keys, .. schedulesByName.Values.Where(IsOwnedByLocalApplication).Select(static owned => owned.Name)];
        foreach (var name in _timersByName.Keys.Where(name => !schedulesByName.ContainsKey(name) && !_declarations.ContainsKey(name)))
            _timersByName.Remove(name);

        // Create the declared schedules that are not stored yet.
        foreach (var declaration in _declarations.Values)
        {
            if (!schedulesByName.ContainsKey(declaration.Name) && CanPropose(declaration.Name, input))
                Propose(PlanCreation(declaration, input));
        }

        // Propose at most one change for each stored schedule.
        foreach (var schedule in schedulesByName.Values)
        {
            if (schedule is { RetiredAt: 0, IsPaused: false } && input.WallTime - schedule.NextRunAt > OverdueThresholdMs)
                OverdueCount++;
            if (!CanPropose(schedule.Name, input))
                continue;
            var nextChange = Reconcile(schedule, input);
            nextChange ??= schedule.RetiredAt == 0 ? PlanRun(schedule, input) : PlanDeletion(schedule, input);
            Propose(nextChange);
        }

        return changes;

        void Propose(ScheduleChange? change)
        {
            if (change is not null && _inFlightNames.Add(change.Name))
                changes.Add(change);
        }
    }

    /// <summary>Handles the result of a compare-and-swap. Null means that the proposal failed with an error.</summary>
    public void OnProposalFinished(string name, bool? isAccepted, TimeSpan now)
    {
        _inFlightNames.Remove(name);
        if (isAccepted is null)
            GetOrAddTimers(name).RetryAt = now + RetryDelay;
        else if (isAccepted.Value)
            MarkReconciled(name);
    }

    private static ScheduleChange CreateUpdate(StoredSchedule value) => new(value.Name, value.Version, value);

    // Deletes a schedule that was retired long ago.
    private static ScheduleChange? PlanDeletion(StoredSchedule schedule, ScheduleInput input)
    {
        var canDelete = schedule.Version.Token != 0; // the queue's older storage format has no version token and cannot delete schedules
        return canDelete && input.WallTime - schedule.RetiredAt > RetiredRetentionMs ? new(schedule.Name, schedule.Version, null) : null;
    }

    private bool IsOwnedByLocalApplication(StoredSchedule schedule) =>
        schedule is { Job: null, RetiredAt: 0 } && schedule.ApplicationHash == _applicationHash;

    private bool CanPropose(string name, ScheduleInput input) => _inFlightNames.Count < MaxInFlight && !_inFlightNames.Contains(name)
        && input.Now >= (_timersByName.GetValueOrDefault(name)?.RetryAt ?? TimeSpan.Zero);

    private ScheduleTimers GetOrAddTimers(string name) => CollectionsMarshal.GetValueRefOrAddDefault(_timersByName, name, out _) ??= new();

    private long GetStartTime(ScheduleInput input) => startWallTime ?? input.GetWallTime(_declaredAt);

    private void MarkReconciled(string name)
    {
        _startingNames?.Remove(name);
        _timersByName.GetValueOrDefault(name)?.PendingTakeover = null;
        _timersByName.GetValueOrDefault(name)?.UndeclaredSince = null;
    }

    private bool IsStarting(string name) => _startingNames is not null && _startingNames.Contains(name);

    private ScheduleChange CreateUpdateAsDeclarer(StoredSchedule value) =>
        CreateUpdate(value with { Job = null, ApplicationHash = _applicationHash.GetValueOrDefault(), DeclarerHash = localNodeHash });

    // If the schedule is missing although it was reconciled, an operator has deleted it. It then starts again from the present, because the
    // record of its earlier runs is lost.
    private ScheduleChange PlanCreation(ScheduleDeclaration declaration, ScheduleInput input)
    {
        var start = IsStarting(declaration.Name) ? GetStartTime(input) : input.WallTime;
        return CreateUpdateAsDeclarer(new StoredSchedule(declaration.Name, declaration.Rule).WithProcessedUntil(start, declaration.Cron));
    }

    /// <summary>
    /// Reconciles a stored schedule with the local declaration. A process stores its own rule once, at startup. If another node overwrites
    /// the rule later, this process accepts that until the new declarer is gone. The application version that remains after a rolling update
    /// therefore wins, in whatever order the nodes are replaced.
    /// </summary>
    private ScheduleChange? Reconcile(StoredSchedule schedule, ScheduleInput input)
    {
        var declaration = FindDeclaration(schedule.Name);
        var isStarting = IsStarting(schedule.Name);
        var isOwned = IsOwnedByLocalApplication(schedule);
        if (declaration is null && isOwned)
            return ReconcileUndeclared(schedule, input, isStarting);

        var mustBecomeOwner = isStarting && !isOwned;
        if (declaration is null || (declaration.Matches(schedule) && !mustBecomeOwner))
        {
            MarkReconciled(schedule.Name);
            return null;
        }

        // Store the local rule immediately at startup. Do the same if applications cannot see the stored schedule, because it is retired or old
        // data has no declaration for it. Otherwise, replace only a declared schedule whose declarer is gone.
        if (isStarting || !schedule.IsVisibleToApplication())
            return CreateUpdateAsDeclarer(schedule.Redefine(declaration.Rule, declaration.Cron, GetStartTime(input)));
        if (schedule.Job is null && FindTakeoverTime(schedule, input) is { } takeoverTime)
            return CreateUpdateAsDeclarer(schedule.Redefine(declaration.Rule, declaration.Cron, takeoverTime));
        OverriddenCount++;
        return null;
    }

    /// <summary>Handles a schedule that this node's application owns, but that this node does not declare.</summary>
    private ScheduleChange? ReconcileUndeclared(StoredSchedule schedule, ScheduleInput input, bool isStarting)
    {
        var isDeclarerGoneAtStartup = isStarting && !input.Peers.Contains(schedule.DeclarerHash);
        if (isDeclarerGoneAtStartup || FindTakeoverTime(schedule, input) is not null)
            return CreateUpdate(schedule with { RetiredAt = input.WallTime, PendingTriggerCount = 0 });
        _startingNames?.Remove(schedule.Name);
        OverriddenCount++;

        // If the difference outlasts a rollout, only some replicas are configured to declare the schedule. Clear its owner, so that the
        // other replicas do not retire the schedule while its declarer is down.
        var since = GetOrAddTimers(schedule.Name).UndeclaredSince ??= input.Now;
        return input.Now - since >= MaxRolloutDuration ? CreateUpdate(schedule with { ApplicationHash = NoOwner }) : null;
    }

    /// <summary>Returns the wall time since which the declarer has been gone, or null if this node must not take over yet.</summary>
    /// <remarks>
    /// A false positive is safe: the compare-and-swap keeps a single rule in effect, and a live declarer restores a retired schedule.
    /// </remarks>
    private long? FindTakeoverTime(StoredSchedule schedule, ScheduleInput input)
    {
        var timers = GetOrAddTimers(schedule.Name);
        var isOnTime = schedule.IsPaused || input.WallTime - schedule.NextRunAt <= MissedThresholdMs;
        if (input.Peers.Contains(schedule.DeclarerHash) && isOnTime)
        {
            timers.PendingTakeover = null;
            return null;
        }

        // Start waiting. Two live nodes that cannot reach each other would replace each other's rule forever, so repeated takeovers back off.
        const int TakeoversBeforeBackoff = 8, MaxDoublings = 12;
        if (timers.PendingTakeover is not { } takeover || takeover.Declarer != schedule.DeclarerHash)
        {
            var doublings = Math.Clamp(timers.TakeoverCount - TakeoversBeforeBackoff, 0, MaxDoublings);
            takeover = (Declarer: schedule.DeclarerHash, Since: input.Now, Delay: TakeoverDelay * (1 << doublings), IsCounted: false);
            timers.PendingTakeover = takeover;
        }

        if (input.Now - takeover.Since < takeover.Delay)
            return null;
        if (!takeover.IsCounted) // several plans can propose the same takeover
            timers.TakeoverCount++;
        timers.PendingTakeover = takeover with { IsCounted = true };
        return input.GetWallTime(takeover.Since);
    }

    /// <summary>Returns the change that advances a due schedule, or null. A change with a <c>RunAt</c> also enqueues a job.</summary>
    private ScheduleChange? PlanRun(StoredSchedule schedule, ScheduleInput input)
    {
        var cron = FindDeclaration(schedule.Name) is { } declaration && declaration.Matches(schedule) ? declaration.Cron : null;
        var isDeclaredLocally = cron is not null;
        if (!isDeclaredLocally && schedule.Job is null)
            return null;
        if (schedule.PendingTriggerCount > 0) // a run was requested manually
        {
            var update = CreateUpdate(schedule with { PendingTriggerCount = schedule.PendingTriggerCount - 1, LastRunAt = input.WallTime });
            return update with { RunAt = input.WallTime, IsTriggered = true };
        }

        if (schedule.IsPaused)
            return null;

        // All occurrences up to ProcessedUntil have been enqueued or skipped.
        var occurrenceAt = cron?.FindNextOccurrence(schedule.ProcessedUntil) ?? schedule.NextRunAt;
        var restartAt = FindRestartTime(schedule, input);
        var dueAt = isDeclaredLocally || input.IsLeader ? occurrenceAt : occurrenceAt + FollowerDelayMs;
        if (restartAt is null && input.WallTime < dueAt)
        {
            NextDueAt = Math.Min(NextDueAt, dueAt);
            return null;
        }

        // A node without the time zone leaves the schedule to the other nodes. If no node has the zone, the schedule is reported as overdue.
        cron ??= CronSchedule.FromRule(schedule.Rule);
        if (cron is null)
            return null;
        if (restartAt is { } correctedTime)
            return CreateUpdate(schedule.WithProcessedUntil(correctedTime, cron));

        // Handle missed occurrences: Skip drops them, RunAll enqueues them one by one, and otherwise a single run replaces them all.
        if (schedule.Rule.Missed == MissedRuns.Skip && input.WallTime - occurrenceAt > MissedThresholdMs)
            occurrenceAt = cron.FindNextOccurrence(input.WallTime - MissedThresholdMs);
        var advancedSchedule = schedule.WithProcessedUntil(schedule.Rule.Missed == MissedRuns.RunAll ? occurrenceAt : input.WallTime, cron);
        if (occurrenceAt > input.WallTime)
            return CreateUpdate(advancedSchedule); // all due occurrences were skipped
        return CreateUpdate(advancedSchedule with { LastRunAt = input.WallTime }) with { RunAt = occurrenceAt };
    }

    /// <summary>Returns the corrected time from which a schedule restarts after the clocks were set back, or null.</summary>
    private long? FindRestartTime(StoredSchedule schedule, ScheduleInput input)
    {
        // Cancel the pending restart if another occurrence has been recorded, or if the wall clock has jumped again.
        var timers = _timersByName.GetValueOrDefault(schedule.Name);
        if (timers?.PendingRestart is { } pending
            && (pending.ProcessedUntil != schedule.ProcessedUntil || Math.Abs(input.GetWallTime(pending.At) - pending.Wall) > ClockJumpToleranceMs))
            timers.PendingRestart = null;
        if (schedule.ProcessedUntil - input.WallTime > MaxClockRewindMs)
            GetOrAddTimers(schedule.Name).PendingRestart ??= (schedule.ProcessedUntil, input.WallTime, input.Now);
        return timers?.PendingRestart is { } restart && input.Now - restart.At >= RestartDelay ? restart.Wall : null;
    }

    private sealed class ScheduleTimers
    {
        public TimeSpan RetryAt { get; set; }

        /// <summary>The schedule's <c>ProcessedUntil</c>, the wall time and the monotonic time when a clock rewind was noticed.</summary>
        public (long ProcessedUntil, long Wall, TimeSpan At)? PendingRestart { get; set; }

        public (ulong Declarer, TimeSpan Since, TimeSpan Delay, bool IsCounted)? PendingTakeover { get; set; }

        public TimeSpan? UndeclaredSince { get; set; }

        public int TakeoverCount { get; set; }
    }
}

/// <summary>The clocks and membership information from which a node plans schedule changes.</summary>
/// <param name="WallTime">The Unix time in milliseconds according to a quorum's clocks.</param>
/// <param name="Now">The local monotonic time.</param>
/// <param name="IsLeader">Whether the node leads the queue's group.</param>
/// <param name="Peers">The hashed ids of the other members that are connected to the node.</param>
internal sealed record ScheduleInput(long WallTime, TimeSpan Now, bool IsLeader, IReadOnlySet<ulong> Peers)
{
    public long GetWallTime(TimeSpan monotonicTime) => WallTime - (long)(Now - monotonicTime).TotalMilliseconds;
}
