using System.Runtime.InteropServices;

namespace Mosaik.Jobs.Protocol.Schedules;

/// <summary>
/// Decides which changes one node proposes to a queue's schedules (docs/protocol/schedules.md). The node enqueues the occurrences that are
/// due, and reconciles the stored schedules with the schedules that its release declares. Every change is a compare-and-swap, so any
/// number of nodes can propose the same change.
/// </summary>
/// <param name="self">The hash of this node's id.</param>
/// <param name="startWall">
/// The time from which declarations apply if a test controls the wall clock. Null derives that time from the monotonic clock, so that a
/// wrong wall clock at startup has no lasting effect.
/// </param>
internal sealed class ScheduleCore(ulong self, long? startWall = null)
{
    public const int MaxInFlight = 64;

    private const long MissedAfterMs = 60_000, OverdueAfterMs = 300_000, KeepRetiredMs = 30 * TimeSpan.MillisecondsPerDay;

    // The hashes of applications are odd, so no application owns a schedule with this value.
    private const ulong NoOwner = 2;

    // Followers give the leader this much time to run a schedule that any node can run, so that each payload is usually sent only once.
    private const long FollowerDelayMs = 2000;

    // If the last occurrence stays more than MaxWaitMs in the future for RestartDelay, the schedule restarts from the corrected time. After
    // a smaller or briefer backward clock jump, the schedule waits instead, so that no occurrence runs twice.
    private const long MaxWaitMs = 50_000;
    private static readonly TimeSpan RestartAfter = TimeSpan.FromSeconds(20);

    private static readonly TimeSpan TakeoverDelay = TimeSpan.FromSeconds(5), RetryDelay = TimeSpan.FromSeconds(10), MaxRolloutDuration = TimeSpan.FromHours(1);

    private readonly Dictionary<string, Observation> _observations = new(StringComparer.Ordinal);
    private readonly HashSet<string> _inFlight = new(StringComparer.Ordinal);
    private readonly SortedList<string, ScheduleDeclaration> _declarations = new(StringComparer.Ordinal);

    // The schedules that this process has not yet reconciled with its declarations since it started. Null before the first plan.
    private HashSet<string>? _unreconciled;
    private ulong? _application;
    private TimeSpan _declaredAt;

    /// <summary>The wall-clock time at which this node next has an occurrence to enqueue, according to the last plan.</summary>
    public long NextDue { get; private set; }

    /// <summary>The number of schedules whose occurrence was more than five minutes late in the last plan.</summary>
    public int Overdue { get; private set; }

    /// <summary>The number of stored schedules that this node declared differently or omitted in the last plan.</summary>
    public int Overridden { get; private set; }

    public ScheduleDeclaration? FindDeclaration(string name) => _declarations.GetValueOrDefault(name);

    public bool HasWork(ScheduleSet schedules) => schedules.All.Count + _declarations.Count + Overdue > 0;

    /// <summary>
    /// Sets all schedules that this node's release declares. A null application withdraws the declarations, as during a shutdown.
    /// </summary>
    public void Declare(string? application, IEnumerable<ScheduleDeclaration> declarations, TimeSpan now)
    {
        (_application, _declaredAt, _unreconciled) = (application is null ? null : LevelOneSchedules.Hash(application) | 1, now, null);
        _declarations.Clear();
        foreach (var declaration in declarations)
            _declarations.Add(declaration.Name, declaration);
    }

    /// <summary>Returns the changes to propose now. The driver calls <see cref="OnFinished"/> for each change.</summary>
    public List<ScheduleChange> Plan(ScheduleSet schedules, ScheduleInput input)
    {
        var (all, changes) = (schedules.All, new List<ScheduleChange>());
        (NextDue, Overdue, Overridden) = (CronCalendar.Never, 0, 0);
        _unreconciled ??= [.. _declarations.Keys, .. all.Values.Where(IsOwned).Select(static stored => stored.Name)];
        foreach (var name in _observations.Keys.Where(name => !all.ContainsKey(name) && !_declarations.ContainsKey(name)))
            _observations.Remove(name);
        foreach (var declaration in _declarations.Values.Where(declaration => !all.ContainsKey(declaration.Name) && CanPropose(declaration.Name, input)))
            Propose(Create(declaration, input));
        foreach (var stored in all.Values)
        {
            if (stored is { RetiredAt: 0, IsPaused: false } && input.Wall - stored.Next > OverdueAfterMs)
                Overdue++;
            if (CanPropose(stored.Name, input))
                Propose(Reconcile(stored, input) ?? (stored.RetiredAt == 0 ? Run(stored, input) : DeleteRetired(stored, input)));
        }

        return changes;

        void Propose(ScheduleChange? change)
        {
            if (change is not null && _inFlight.Add(change.Name))
                changes.Add(change);
        }
    }

    /// <summary>Handles the result of a compare-and-swap. Null means that the proposal failed with an error.</summary>
    public void OnFinished(string name, bool? isAccepted, TimeSpan now)
    {
        _inFlight.Remove(name);
        if (isAccepted is null)
            Observe(name).RetryAt = now + RetryDelay;
        else if (isAccepted.Value)
            MarkReconciled(name);
    }

    private static ScheduleChange Write(StoredSchedule value) => new(value.Name, value.Version, value);

    private static ScheduleChange? DeleteRetired(StoredSchedule stored, ScheduleInput input) =>
        stored.Version.Token != 0 && input.Wall - stored.RetiredAt > KeepRetiredMs ? new(stored.Name, stored.Version, null) : null;

    private bool IsOwned(StoredSchedule stored) => stored is { Job: null, RetiredAt: 0 } && stored.Application == _application;

    private bool CanPropose(string name, ScheduleInput input) =>
        _inFlight.Count < MaxInFlight && !_inFlight.Contains(name) && input.Now >= (_observations.GetValueOrDefault(name)?.RetryAt ?? TimeSpan.Zero);

    private Observation Observe(string name) => CollectionsMarshal.GetValueRefOrAddDefault(_observations, name, out _) ??= new();

    private long GetStartTime(ScheduleInput input) => startWall ?? input.GetWallTime(_declaredAt);

    private void MarkReconciled(string name)
    {
        _unreconciled?.Remove(name);
        _observations.GetValueOrDefault(name)?.Abandoned = null;
        _observations.GetValueOrDefault(name)?.UndeclaredSince = null;
    }

    private ScheduleChange Claim(StoredSchedule value) => Write(value with { Job = null, Application = _application.GetValueOrDefault(), Declarer = self });

    // A schedule that an operator has deleted starts again from the present, because the record of its earlier runs is gone.
    private ScheduleChange Create(ScheduleDeclaration declaration, ScheduleInput input) => Claim(new StoredSchedule(declaration.Name, declaration.Rule)
        .MoveTo(_unreconciled?.Contains(declaration.Name) == true ? GetStartTime(input) : input.Wall, declaration.Calendar));

    /// <summary>
    /// Reconciles a stored schedule with the local declaration. A process writes its own rule once, at startup. If another release
    /// overwrites the rule later, this process accepts that until the declaring node is gone. The rule of the surviving release therefore
    /// wins, in whatever order replicas are replaced.
    /// </summary>
    private ScheduleChange? Reconcile(StoredSchedule stored, ScheduleInput input)
    {
        var (declaration, isStarting) = (FindDeclaration(stored.Name), _unreconciled?.Contains(stored.Name) == true);
        if (declaration is null ? !IsOwned(stored) : declaration.Matches(stored) && (IsOwned(stored) || !isStarting))
        {
            MarkReconciled(stored.Name);
            return null;
        }

        if (declaration is null)
            return ReconcileUndeclared(stored, input, isStarting);
        var since = isStarting || !stored.IsListed() ? GetStartTime(input) : stored.Job is null ? FindTakeoverTime(stored, input) : null;
        if (since is { } start)
            return Claim(stored.Redefine(declaration.Rule, declaration.Calendar, start));
        Overridden++;
        return null;
    }

    /// <summary>Handles a schedule that this node's application has recorded, but that this node does not declare.</summary>
    private ScheduleChange? ReconcileUndeclared(StoredSchedule stored, ScheduleInput input, bool isStarting)
    {
        if ((isStarting && !input.Peers.Contains(stored.Declarer)) || FindTakeoverTime(stored, input) is not null)
            return Write(stored with { RetiredAt = input.Wall, Triggers = 0 });
        _unreconciled?.Remove(stored.Name);
        Overridden++;

        // If the difference outlasts a rollout, only some replicas are configured to declare the schedule. Recording that fact keeps the
        // other replicas and their successors from retiring the schedule while its declarer is down.
        var since = Observe(stored.Name).UndeclaredSince ??= input.Now;
        return input.Now - since >= MaxRolloutDuration ? Write(stored with { Application = NoOwner }) : null;
    }

    /// <summary>
    /// Returns the time since which the stored rule's declarer has been absent or inactive, or null if it is too early to take over.
    /// </summary>
    /// <remarks>
    /// A false positive is safe: the compare-and-swap keeps a single rule in effect, and a live declarer restores a retired schedule.
    /// </remarks>
    private long? FindTakeoverTime(StoredSchedule stored, ScheduleInput input)
    {
        var observation = Observe(stored.Name);
        if (input.Peers.Contains(stored.Declarer) && (stored.IsPaused || input.Wall - stored.Next <= MissedAfterMs))
        {
            observation.Abandoned = null;
            return null;
        }

        // Two live nodes that cannot reach each other would replace each other's rule forever, so repeated takeovers back off.
        if (observation.Abandoned is not { } abandoned || abandoned.Declarer != stored.Declarer)
            observation.Abandoned = abandoned = (stored.Declarer, input.Now, TakeoverDelay * (1 << Math.Clamp(observation.Takeovers - 8, 0, 12)), false);
        if (input.Now - abandoned.Since < abandoned.Delay)
            return null;
        observation.Takeovers += abandoned.IsCounted ? 0 : 1;
        observation.Abandoned = abandoned with { IsCounted = true };
        return input.GetWallTime(abandoned.Since);
    }

    private ScheduleChange? Run(StoredSchedule stored, ScheduleInput input)
    {
        var calendar = FindDeclaration(stored.Name) is { } declaration && declaration.Matches(stored) ? declaration.Calendar : null;
        if (calendar is null && stored.Job is null)
            return null;
        if (stored.Triggers > 0)
            return Write(stored with { Triggers = stored.Triggers - 1, LastRun = input.Wall }) with { RunAt = input.Wall, IsTriggered = true };
        if (stored.IsPaused)
            return null;

        var (at, restart) = (calendar?.FindNext(stored.After) ?? stored.Next, FindRestartTime(stored, input));
        var due = calendar is null && !input.IsLeader ? at + FollowerDelayMs : at;
        if (restart is null && input.Wall < due)
        {
            NextDue = Math.Min(NextDue, due);
            return null;
        }

        // A node without the time zone leaves the schedule to the other nodes. If no node has the zone, the schedule is reported as overdue.
        calendar ??= CronCalendar.Find(stored.Rule);
        if (calendar is null)
            return null;
        if (restart is { } corrected)
            return Write(stored.MoveTo(corrected, calendar));
        if (stored.Rule.Missed == MissedRuns.Skip && input.Wall - at > MissedAfterMs)
            at = calendar.FindNext(input.Wall - MissedAfterMs);
        var next = stored.MoveTo(stored.Rule.Missed == MissedRuns.RunAll ? at : input.Wall, calendar);
        return at > input.Wall ? Write(next) : Write(next with { LastRun = input.Wall }) with { RunAt = at };
    }

    /// <summary>Returns the corrected time from which a schedule restarts after the clocks were set back, or null.</summary>
    private long? FindRestartTime(StoredSchedule stored, ScheduleInput input)
    {
        // Cancel the pending restart if another occurrence has been recorded, or if the wall clock has jumped again.
        var observation = _observations.GetValueOrDefault(stored.Name);
        if (observation?.Future is { } seen && (seen.After != stored.After || Math.Abs(input.GetWallTime(seen.At) - seen.Wall) > MaxWaitMs / 10))
            observation.Future = null;
        if (stored.After - input.Wall > MaxWaitMs)
            Observe(stored.Name).Future ??= (stored.After, input.Wall, input.Now);
        return observation?.Future is { } future && input.Now - future.At >= RestartAfter ? future.Wall : null;
    }

    /// <summary>The local timers of one schedule.</summary>
    private sealed class Observation
    {
        public TimeSpan RetryAt { get; set; }

        public (long After, long Wall, TimeSpan At)? Future { get; set; }

        public (ulong Declarer, TimeSpan Since, TimeSpan Delay, bool IsCounted)? Abandoned { get; set; }

        public TimeSpan? UndeclaredSince { get; set; }

        public int Takeovers { get; set; }
    }
}

/// <summary>The clocks and membership information from which a node plans schedule changes.</summary>
/// <param name="Wall">The Unix time in milliseconds according to a quorum's clocks.</param>
/// <param name="Now">The local monotonic time.</param>
/// <param name="IsLeader">Whether the node leads the queue's group.</param>
/// <param name="Peers">The hashed ids of the other members that are connected to the node.</param>
internal sealed record ScheduleInput(long Wall, TimeSpan Now, bool IsLeader, IReadOnlySet<ulong> Peers)
{
    public long GetWallTime(TimeSpan earlier) => Wall - (long)(Now - earlier).TotalMilliseconds;
}
