using System.Diagnostics.CodeAnalysis;
using Mosaik.Jobs.Protocol;
using Mosaik.Jobs.Protocol.Schedules;
using Mosaik.Primitives;
using Mosaik.Waiting;

namespace Mosaik.Jobs.Driver;

/// <summary>
/// Runs the recurring (cron) jobs of one work queue. <see cref="ScheduleCore"/> plans the changes that are due, such as enqueuing a run, and
/// this class proposes them to the queue. Each change is a compare-and-swap, so only one node's proposal succeeds. Thread-safe.
/// </summary>
/// <remarks>
/// <para>Every schedule is replicated as a <see cref="StoredSchedule"/>. It is either created with a fixed payload by <see cref="SetAsync"/>,
/// or declared in code by <c>AddRecurringJob</c>, with a factory for the payloads. If a new release omits a declared schedule, the schedule
/// is retired: it stays stored, but is no longer visible to the application.</para>
/// <para>The queue has an old and a new command format, levels 1 and 2. An administrative request is an "operation" at level 1, and a
/// "control" at level 2. Until the group has activated level 2, planned changes use level 1, so that schedules run while a voter is
/// missing. Explicit calls, such as a pause, need level 2.</para>
/// </remarks>
internal sealed class JobScheduler(JobDriver driver)
{
    // Planning visits every schedule, so it runs at these intervals instead of after every command.
    private const long MinIntervalMs = 20, MaxIntervalMs = 1000;

    private readonly Lock _lock = new();

    // ApplicationTime is a test clock, and is normally null. It can jump, so Policy.ClampDelay shortens waits while it is set.
    private readonly ScheduleCore _core =
        new(Hash(driver.Context.LocalId), driver.Context.Policy.ApplicationTime?.GetUtcNow().ToUnixTimeMilliseconds());
    private TimeSpan _nextPlanAt;

    /// <summary>The numbers of overdue schedules, and of stored schedules that this node declares differently or omits.</summary>
    public (int Overdue, int Overridden) ProblemCounts
    {
        get
        {
            lock (_lock)
                return (_core.OverdueCount, _core.OverriddenCount);
        }
    }

    /// <inheritdoc cref="ScheduleCore.Declare"/>
    public void Declare(string? application, IEnumerable<ScheduleDeclaration> declarations)
    {
        lock (_lock)
        {
            _nextPlanAt = driver.Context.Now;
            _core.Declare(application, declarations, now: _nextPlanAt);
        }

        driver.Wake();
    }

    /// <summary>Proposes the changes that are due, and returns when to call this method again. Runs on the driver's loop.</summary>
    public TimeSpan Advance()
    {
        var now = driver.Context.Now;
        lock (_lock)
        {
            if (now < _nextPlanAt)
                return _nextPlanAt;
            _nextPlanAt = now + driver.Context.Policy.ClampDelay(TimeSpan.FromMilliseconds(MaxIntervalMs));
            var schedules = ReadSchedules();

            // Payload factories may read the node's data, and a release that never becomes ready must not change any schedule.
            if (!driver.Group.IsOnline || !_core.HasWork(schedules) || driver.DescribeUnusableComponent() is not null)
                return _nextPlanAt;
            if (driver.IsPausedCopy)
                return _nextPlanAt;
            var input = new ScheduleInput(driver.QuorumUnixTimeMs, now, driver.Group.IsLeader, GetConnectedMemberHashes());
            foreach (var change in _core.Plan(schedules, input))
            {
                var declaration = _core.FindDeclaration(change.Name);
                _ = driver.Context.Scheduler.StartApplicationCode(() => ProposeAsync(change, declaration, schedules)); // reports its result to the core
            }

            var timeUntilDue = TimeSpan.FromMilliseconds(Math.Max(1, _core.NextDueAt - input.WallTime));
            _nextPlanAt = TimeMath.Min(_nextPlanAt, now + timeUntilDue);
            return _nextPlanAt;
        }
    }

    /// <summary>Reads the schedules from the local replica, ordered by name.</summary>
    public List<JobSchedule> List() =>
        [.. ReadSchedules().ByName.Values.Where(static stored => stored.IsVisibleToApplication()).Select(static stored => new JobSchedule(stored))];

    public async ValueTask SetAsync(ScheduleDeclaration schedule, PreparedJob job, CancellationToken cancellationToken)
    {
        ThrowIfDeclared(schedule.Name, isDeclaredByPeer: false);
        await UpdateAsync(schedule.Name, Set, cancellationToken).ConfigureAwait(false);

        ScheduleChange Set(StoredSchedule? stored)
        {
            // A new schedule counts as processed until now, so that past occurrences do not run.
            var value = stored?.Redefine(schedule.Rule, schedule.Cron, driver.QuorumUnixTimeMs)
                ?? new StoredSchedule(schedule.Name, schedule.Rule).WithProcessedUntil(driver.QuorumUnixTimeMs, schedule.Cron);
            return new(value.Name, value.Version, value with { Job = job, ApplicationHash = 0, DeclarerHash = 0 }); // 0: not declared in code
        }
    }

    public ValueTask<bool> TriggerAsync(string name, CancellationToken cancellationToken) =>
        ModifyAsync(name, static stored => stored with { PendingTriggerCount = stored.PendingTriggerCount + 1 }, cancellationToken);

    public ValueTask<bool> PauseAsync(string name, CancellationToken cancellationToken) =>
        ModifyAsync(name, static stored => stored with { IsPaused = true }, cancellationToken);

    public ValueTask<bool> ResumeAsync(string name, CancellationToken cancellationToken) => ModifyAsync(name, Resume, cancellationToken);

    /// <exception cref="InvalidOperationException">A running release declares the schedule.</exception>
    public ValueTask<bool> RemoveAsync(string name, CancellationToken cancellationToken)
    {
        return ModifyAsync(name, Remove, cancellationToken);

        StoredSchedule? Remove(StoredSchedule stored)
        {
            ThrowIfDeclared(name, isDeclaredByPeer: GetConnectedMemberHashes().Contains(stored.DeclarerHash));
            return null; // deletes the schedule
        }
    }

    // A stored schedule identifies the node that declared it by this hash.
    private static ulong Hash(PeerId peer) => LevelOneSchedules.Hash(peer.ToString(null, null));

    private HashSet<ulong> GetConnectedMemberHashes() => [.. driver.Group.Driver.Bonds.Members.Select(Hash)];

    private ScheduleSet ReadSchedules() => driver.Read(static replica => replica.GetSchedules());

    private StoredSchedule Resume(StoredSchedule stored)
    {
        if (!stored.IsPaused)
            return stored;
        var cron = FindCron(stored) ?? throw new InvalidOperationException(
            $"The schedule \"{stored.Name}\" was not resumed, because this host does not have the time zone \"{stored.Rule.TimeZoneId}\". "
            + "Install the time zone data (tzdata).");

        // Skip the runs that were due during the pause.
        return stored.WithProcessedUntil(Math.Max(stored.ProcessedUntil, driver.QuorumUnixTimeMs), cron) with { IsPaused = false };
    }

    private CronSchedule? FindCron(StoredSchedule stored)
    {
        lock (_lock)
        {
            var declaration = _core.FindDeclaration(stored.Name);
            return declaration is not null && declaration.Matches(stored) ? declaration.Cron : CronSchedule.FromRule(stored.Rule);
        }
    }

    private void ThrowIfDeclared(string name, bool isDeclaredByPeer)
    {
        lock (_lock)
        {
            if (isDeclaredByPeer || _core.FindDeclaration(name) is not null)
                throw new InvalidOperationException(
                    $"The schedule \"{name}\" is declared with AddRecurringJob, so the application would restore it. Pause the schedule, or change the declaration.");
        }
    }

    private ValueTask<bool> ModifyAsync(string name, Func<StoredSchedule, StoredSchedule?> modify, CancellationToken cancellationToken)
    {
        ArgumentNullException.ThrowIfNull(name);
        return UpdateAsync(name, Plan, cancellationToken);

        ScheduleChange? Plan(StoredSchedule? stored) =>
            stored is not null && stored.IsVisibleToApplication() ? new(name, stored.Version, modify(stored)) : null;
    }

    /// <summary>Repeats a compare-and-swap until it succeeds. Returns false if <paramref name="plan"/> returns no change.</summary>
    private async ValueTask<bool> UpdateAsync(string name, Func<StoredSchedule?, ScheduleChange?> plan, CancellationToken cancellationToken)
    {
        // Bring the local replica up to date. The no-op has level 1, so that a call with a mistyped name waits for no activation.
        await driver.ExecuteOperationAsync(RequestQueue.NoOpOperation, cancellationToken).ConfigureAwait(false);
        while (plan(ReadSchedules().ByName.GetValueOrDefault(name)) is { } change)
        {
            if (await WriteAtLevelTwoAsync(change, cancellationToken).ConfigureAwait(false) == JobReply.Accepted)
            {
                PlanSoon();
                return true;
            }
        }

        return false;
    }

    // The random token becomes the schedule's new version, which the next compare-and-swap must expect.
    private ValueTask<int> WriteAtLevelTwoAsync(ScheduleChange change, CancellationToken cancellationToken) => driver.ExecuteControlAsync(
        new JobControl(ControlVerb.ChangeSchedule) { Schedule = change.WithToken(driver.Context.Random.NextUInt64()) }, cancellationToken);

    [SuppressMessage("Design", "CA1031", Justification = "The application's payload factory may throw any exception, and the change is retried.")]
    private async Task ProposeAsync(ScheduleChange change, ScheduleDeclaration? declaration, ScheduleSet schedules)
    {
        bool? isAccepted = null; // stays null if the proposal fails with an error
        try
        {
            if (change is { RunAt: > 0, Value.Job: null }) // a run of a declared schedule, which needs a payload
                change = change with { Job = declaration?.CreateJob?.Invoke(declaration.Cron.ToLocalTime(change.RunAt)) };

            // At level 1, a run is written as a job, and any other change as an operation. Two nulls mean that the change needs level 2.
            var levelOneRequest = driver.IsLevelTwoActive ? default : schedules.ToLevelOne(change, driver.QuorumUnixTimeMs, driver.Group.Time.NextTimestamp);
            var reply = levelOneRequest switch
            {
                ({ } job, _) => driver.EnqueueAsync(job, change.Job?.Details ?? default, CancellationToken.None),
                (_, { } operation) => driver.ExecuteOperationAsync(operation, CancellationToken.None),
                _ => WriteAtLevelTwoAsync(change, CancellationToken.None),
            };
            isAccepted = await reply.ConfigureAwait(false) == JobReply.Accepted;
            if (isAccepted is true && change.Value is { } value)
                LogIfRedefined(schedules.ByName.GetValueOrDefault(value.Name), value);
        }
        catch (Exception error)
        {
            if (!driver.IsClosing)
                JobsLog.OccurrenceDelayed(driver.Logger, error, driver.Name, SettingText.Visible(change.Name));
        }

        lock (_lock)
            _core.OnProposalFinished(change.Name, isAccepted, driver.Context.Now);
        PlanSoon();
    }

    private void LogIfRedefined(StoredSchedule? previous, StoredSchedule current)
    {
        if (previous is not null && previous.Rule == current.Rule && previous.RetiredAt == current.RetiredAt)
            return;
        var description = current.RetiredAt == 0 ? $"set to {current.Rule.Cron}" : "removed";
        JobsLog.ScheduleChanged(driver.Logger, driver.Name, SettingText.Visible(current.Name), description);
    }

    private void PlanSoon()
    {
        lock (_lock)
            _nextPlanAt = TimeMath.Min(_nextPlanAt, driver.Context.Now + TimeSpan.FromMilliseconds(MinIntervalMs));
        driver.Wake();
    }
}
