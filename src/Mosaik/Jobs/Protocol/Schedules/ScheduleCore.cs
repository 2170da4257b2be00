using System.Runtime.InteropServices;

namespace Mosaik.Jobs.Protocol.Schedules;

/// <summary>
/// Decides which changes one node proposes to a queue's schedules (docs/protocol/schedules.md). The node enqueues the occurrences that are
/// due, and reconciles the stored schedules with the schedules that its release declares. Every change is a compare-and-swap, so any number
/// of nodes can propose the same change. A rule defines when a schedule runs, and its declarer is the node that stored it. A schedule that
/// is no longer declared is retired (<c>RetiredAt</c> is not 0). Wall times are Unix milliseconds.
/// </summary>
/// <param name="localNodeHash">The hash of this node's id.</param>
/// <param name="startWallTime">
/// The time from which declarations apply if a test controls the wall clock. Null derives that time from the monotonic clock, so that a
/// wrong wall clock at startup has no lasting effect.
/// </param>
internal sealed class ScheduleCore(ulong localNodeHash, long? startWallTime = null)
{
    public const int MaxInFlight = 64;

    private const long MissedThresholdMs = 60_000, OverdueThresholdMs = 300_000, RetiredRetentionMs = 30 * TimeSpan.MillisecondsPerDay;

    // The hashes of applications are odd, so no application owns a schedule with this value.
    private const ulong NoOwner = 2;

    // Followers give the leader this much time to run a schedule that any node can run, so that each payload is usually sent only once.
    private const long FollowerDelayMs = 2000;

    // If the last occurrence stays more than MaxClockRewindMs in the future for RestartDelay, the schedule restarts from the corrected
    // time. After a smaller or briefer backward clock jump, the schedule waits instead, so that no occurrence runs twice.
    private const long MaxClockRewindMs = 50_000;
    private static readonly TimeSpan RestartDelay = TimeSpan.FromSeconds(20);

    private static readonly TimeSpan TakeoverDelay = TimeSpan.FromSeconds(5), RetryDelay = TimeSpan.FromSeconds(10), MaxRolloutDuration = TimeSpan.FromHours(1);

    private readonly Dictionary<string, ScheduleTimers> _timersByName = new(StringComparer.Ordinal);
    private readonly HashSet<string> _inFlightNames = new(StringComparer.Ordinal);
    private readonly SortedList<string, ScheduleDeclaration> _declarations = new(StringComparer.Ordinal);

    // The schedules that this process has not yet reconciled with its declarations since it started. Null before the first plan.
    private HashSet<string>? _unreconciledNames;
    private ulong? _applicationHash;
    private TimeSpan _declaredAt;

    /// <summary>The wall-clock time at which this node next has an occurrence to enqueue, according to the last plan.</summary>
    public long NextDueAt { get; private set; }

    /// <summary>The number of schedules whose occurrence was more than five minutes late in the last plan.</summary>
    public int OverdueCount { get; private set; }

    /// <summary>The number of stored schedules that this node declared differently or omitted in the last plan.</summary>
    public int OverriddenCount { get; private set; }

    public ScheduleDeclaration? FindDeclaration(string name) => _declarations.GetValueOrDefault(name);

    public bool HasWork(ScheduleSet schedules) => schedules.ByName.Count + _declarations.Count + OverdueCount > 0;

    /// <summary>
    /// Sets all schedules that this node's release declares. A null application withdraws the declarations, as during a shutdown.
    /// </summary>
    public void Declare(string? application, IEnumerable<ScheduleDeclaration> declarations, TimeSpan now)
    {
        (_applicationHash, _declaredAt, _unreconciledNames) = (application is null ? null : LevelOneSchedules.Hash(application) | 1, now, null);
        _declarations.Clear();
        foreach (var declaration in declarations)
            _declarations.Add(declaration.Name, declaration);
    }

    /// <summary>Returns the changes to propose now. The driver calls <see cref="OnProposalFinished"/> for each change.</summary>
    public List<ScheduleChange> Plan(ScheduleSet schedules, ScheduleInput input)
    {
        var (schedulesByName, changes) = (schedules.ByName, new List<ScheduleChange>());
        (NextDueAt, OverdueCount, OverriddenCount) = (CronSchedule.Never, 0, 0);
        _unreconciledNames ??= [.. _declarations.Keys, .. schedulesByName.Values.Where(IsOwnedByLocalApplication).Select(static schedule => schedule.Name)];
        foreach (var name in _timersByName.Keys.Where(name => !schedulesByName.ContainsKey(name) && !_declarations.ContainsKey(name)))
            _timersByName.Remove(name);
        foreach (var declaration in _declarations.Values.Where(declaration => !schedulesByName.ContainsKey(declaration.Name) && CanPropose(declaration.Name, input)))
            Propose(PlanCreation(declaration, input));
        foreach (var schedule in schedulesByName.Values)
        {
            if (schedule is { RetiredAt: 0, IsPaused: false } && input.WallTime - schedule.NextRunAt > OverdueThresholdMs)
                OverdueCount++;
            if (CanPropose(schedule.Name, input))
                Propose(Reconcile(schedule, input) ?? (schedule.RetiredAt == 0 ? PlanRun(schedule, input) : PlanDeletion(schedule, input)));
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

    // The version token is 0 for a schedule of feature level 1.
    private static ScheduleChange? PlanDeletion(StoredSchedule schedule, ScheduleInput input) =>
        schedule.Version.Token != 0 && input.WallTime - schedule.RetiredAt > RetiredRetentionMs ? new(schedule.Name, schedule.Version, null) : null;

    // A schedule that is declared in code has no stored Job, because the declaring nodes create its payloads.
    private bool IsOwnedByLocalApplication(StoredSchedule schedule) => schedule is { Job: null, RetiredAt: 0 } && schedule.ApplicationHash == _applicationHash;

    private bool CanPropose(string name, ScheduleInput input) =>
        _inFlightNames.Count < MaxInFlight && !_inFlightNames.Contains(name) && input.Now >= (_timersByName.GetValueOrDefault(name)?.RetryAt ?? TimeSpan.Zero);

    private ScheduleTimers GetOrAddTimers(string name) => CollectionsMarshal.GetValueRefOrAddDefault(_timersByName, name, out _) ??= new();

    private long GetStartTime(ScheduleInput input) => startWallTime ?? input.GetWallTime(_declaredAt);

    private void MarkReconciled(string name)
    {
        _unreconciledNames?.Remove(name);
        _timersByName.GetValueOrDefault(name)?.PendingTakeover = null;
        _timersByName.GetValueOrDefault(name)?.UndeclaredSince = null;
    }

    private ScheduleChange CreateOwnedUpdate(StoredSchedule value) => CreateUpdate(value with { Job = null, ApplicationHash = _applicationHash.GetValueOrDefault(), DeclarerHash = localNodeHash });

    // A schedule that an operator has deleted starts again from the present, because the record of its earlier runs is gone.
    private ScheduleChange PlanCreation(ScheduleDeclaration declaration, ScheduleInput input) => CreateOwnedUpdate(new StoredSchedule(declaration.Name, declaration.Rule)
        .WithProcessedUntil(_unreconciledNames?.Contains(declaration.Name) == true ? GetStartTime(input) : input.WallTime, declaration.Cron));

    /// <summary>
    /// Reconciles a stored schedule with the local declaration. A process writes its own rule once, at startup. If another release
    /// overwrites the rule later, this process accepts that until the declaring node is gone. The rule of the surviving release therefore
    /// wins, in whatever order replicas are replaced.
    /// </summary>
    private ScheduleChange? Reconcile(StoredSchedule schedule, ScheduleInput input)
    {
        var (declaration, isStarting) = (FindDeclaration(schedule.Name), _unreconciledNames?.Contains(schedule.Name) == true);
        if (declaration is null ? !IsOwnedByLocalApplication(schedule) : declaration.Matches(schedule) && (IsOwnedByLocalApplication(schedule) || !isStarting))
        {
            MarkReconciled(schedule.Name);
            return null;
        }

        if (declaration is null)
            return ReconcileUndeclared(schedule, input, isStarting);
        var since = isStarting || !schedule.IsVisibleToApplication() ? GetStartTime(input) : schedule.Job is null ? FindTakeoverTime(schedule, input) : null;
        if (since is { } start)
            return CreateOwnedUpdate(schedule.Redefine(declaration.Rule, declaration.Cron, start));
        OverriddenCount++;
        return null;
    }

    /// <summary>Handles a schedule that this node's application has recorded, but that this node does not declare.</summary>
    private ScheduleChange? ReconcileUndeclared(StoredSchedule schedule, ScheduleInput input, bool isStarting)
    {
        if ((isStarting && !input.Peers.Contains(schedule.DeclarerHash)) || FindTakeoverTime(schedule, input) is not null)
            return CreateUpdate(schedule with { RetiredAt = input.WallTime, PendingTriggerCount = 0 });
        _unreconciledNames?.Remove(schedule.Name);
        OverriddenCount++;

        // If the difference outlasts a rollout, only some replicas are configured to declare the schedule. Recording that fact keeps the
        // other replicas and their successors from retiring the schedule while its declarer is down.
        var since = GetOrAddTimers(schedule.Name).UndeclaredSince ??= input.Now;
        return input.Now - since >= MaxRolloutDuration ? CreateUpdate(schedule with { ApplicationHash = NoOwner }) : null;
    }

    /// <summary>
    /// Returns the time since which the stored rule's declarer has been absent or inactive, or null if it is too early to take over.
    /// </summary>
    /// <remarks>
    /// A false positive is safe: the compare-and-swap keeps a single rule in effect, and a live declarer restores a retired schedule.
    /// </remarks>
    private long? FindTakeoverTime(StoredSchedule schedule, ScheduleInput input)
    {
        var timers = GetOrAddTimers(schedule.Name);
        if (input.Peers.Contains(schedule.DeclarerHash) && (schedule.IsPaused || input.WallTime - schedule.NextRunAt <= MissedThresholdMs))
        {
            timers.PendingTakeover = null;
            return null;
        }

        // Two live nodes that cannot reach each other would replace each other's rule forever, so the delay doubles after eight takeovers.
        if (timers.PendingTakeover is not { } takeover || takeover.Declarer != schedule.DeclarerHash)
            timers.PendingTakeover = takeover = (schedule.DeclarerHash, input.Now, TakeoverDelay * (1 << Math.Clamp(timers.TakeoverCount - 8, 0, 12)), false);
        if (input.Now - takeover.Since < takeover.Delay)
            return null;
        timers.TakeoverCount += takeover.IsCounted ? 0 : 1;
        timers.PendingTakeover = takeover with { IsCounted = true };
        return input.GetWallTime(takeover.Since);
    }

    private ScheduleChange? PlanRun(StoredSchedule schedule, ScheduleInput input)
    {
        var cron = FindDeclaration(schedule.Name) is { } declaration && declaration.Matches(schedule) ? declaration.Cron : null;
        if (cron is null && schedule.Job is null)
            return null;
        if (schedule.PendingTriggerCount > 0)
            return CreateUpdate(schedule with { PendingTriggerCount = schedule.PendingTriggerCount - 1, LastRunAt = input.WallTime }) with { RunAt = input.WallTime, IsTriggered = true };
        if (schedule.IsPaused)
            return null;

        var (occurrenceAt, restartAt) = (cron?.FindNextOccurrence(schedule.ProcessedUntil) ?? schedule.NextRunAt, FindRestartTime(schedule, input));
        var dueAt = cron is null && !input.IsLeader ? occurrenceAt + FollowerDelayMs : occurrenceAt;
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
        if (schedule.Rule.Missed == MissedRuns.Skip && input.WallTime - occurrenceAt > MissedThresholdMs)
            occurrenceAt = cron.FindNextOccurrence(input.WallTime - MissedThresholdMs);
        var advancedSchedule = schedule.WithProcessedUntil(schedule.Rule.Missed == MissedRuns.RunAll ? occurrenceAt : input.WallTime, cron);
        return occurrenceAt > input.WallTime ? CreateUpdate(advancedSchedule) : CreateUpdate(advancedSchedule with { LastRunAt = input.WallTime }) with { RunAt = occurrenceAt };
    }

    /// <summary>Returns the corrected time from which a schedule restarts after the clocks were set back, or null.</summary>
    private long? FindRestartTime(StoredSchedule schedule, ScheduleInput input)
    {
        // Cancel the pending restart if another occurrence has been recorded, or if the wall clock has jumped again.
        var timers = _timersByName.GetValueOrDefault(schedule.Name);
        if (timers?.PendingRestart is { } pendingRestart && (pendingRestart.After != schedule.ProcessedUntil || Math.Abs(input.GetWallTime(pendingRestart.At) - pendingRestart.Wall) > MaxClockRewindMs / 10))
            timers.PendingRestart = null;
        if (schedule.ProcessedUntil - input.WallTime > MaxClockRewindMs)
            GetOrAddTimers(schedule.Name).PendingRestart ??= (schedule.ProcessedUntil, input.WallTime, input.Now);
        return timers?.PendingRestart is { } restart && input.Now - restart.At >= RestartDelay ? restart.Wall : null;
    }

    private sealed class ScheduleTimers
    {
        public TimeSpan RetryAt { get; set; }

        /// <summary>The schedule's <c>ProcessedUntil</c>, the wall time and the monotonic time when a clock rewind was noticed.</summary>
        public (long After, long Wall, TimeSpan At)? PendingRestart { get; set; }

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
