using System.Diagnostics.CodeAnalysis;
using Mosaik.Jobs.Protocol;
using Mosaik.Jobs.Protocol.Schedules;
using Mosaik.Primitives;
using Mosaik.Waiting;

namespace Mosaik.Jobs.Driver;

/// <summary>
/// Drives the <see cref="ScheduleCore"/> of one queue, and performs the calls that change schedules. A declared schedule comes from the
/// application's <c>AddRecurringJob</c> registrations. Thread-safe.
/// </summary>
internal sealed class JobScheduler(JobDriver driver)
{
    // Planning visits every schedule, so it runs at these intervals instead of after every command.
    private const long MinIntervalMs = 20, MaxIntervalMs = 1000;

    private readonly Lock _lock = new();
    private readonly ScheduleCore _core = new(Hash(driver.Context.LocalId), driver.Context.Policy.ApplicationTime?.GetUtcNow().ToUnixTimeMilliseconds());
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
            _core.Declare(application, declarations, _nextPlanAt = driver.Context.Now);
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
            var input = new ScheduleInput(driver.QuorumUnixTimeMs, now, driver.Group.IsLeader, GetPeerHashes());
            foreach (var change in _core.Plan(schedules, input))
            {
                var declaration = _core.FindDeclaration(change.Name);
                _ = driver.Context.Scheduler.StartApplicationCode(() => ProposeAsync(change, declaration, schedules)); // reports its result to the core
            }

            return _nextPlanAt = TimeMath.Min(_nextPlanAt, now + TimeSpan.FromMilliseconds(Math.Max(1, _core.NextDueAt - input.WallTime)));
        }
    }

    /// <summary>Reads the schedules from the local replica, ordered by name.</summary>
    public List<JobSchedule> List() => [.. ReadSchedules().ByName.Values.Where(static storedSchedule => storedSchedule.IsVisibleToApplication()).Select(static storedSchedule => new JobSchedule(storedSchedule))];

    public async ValueTask SetAsync(ScheduleDeclaration schedule, PreparedJob job, CancellationToken cancellationToken)
    {
        ThrowIfDeclared(schedule.Name, isDeclaredByPeer: false);
        await UpdateAsync(schedule.Name, Set, cancellationToken).ConfigureAwait(false);

        ScheduleChange Set(StoredSchedule? storedSchedule)
        {
            var value = storedSchedule?.Redefine(schedule.Rule, schedule.Cron, driver.QuorumUnixTimeMs) ?? new StoredSchedule(schedule.Name, schedule.Rule).WithProcessedUntil(driver.QuorumUnixTimeMs, schedule.Cron);
            return new(value.Name, value.Version, value with { Job = job, ApplicationHash = 0, DeclarerHash = 0 });
        }
    }

    public ValueTask<bool> TriggerAsync(string name, CancellationToken cancellationToken) =>
        ModifyAsync(name, static storedSchedule => storedSchedule with { PendingTriggerCount = storedSchedule.PendingTriggerCount + 1 }, cancellationToken);

    public ValueTask<bool> PauseAsync(string name, CancellationToken cancellationToken) =>
        ModifyAsync(name, static storedSchedule => storedSchedule with { IsPaused = true }, cancellationToken);

    public ValueTask<bool> ResumeAsync(string name, CancellationToken cancellationToken) => ModifyAsync(name, Resume, cancellationToken);

    /// <exception cref="InvalidOperationException">A running release declares the schedule.</exception>
    public ValueTask<bool> RemoveAsync(string name, CancellationToken cancellationToken)
    {
        return ModifyAsync(name, Remove, cancellationToken);

        StoredSchedule? Remove(StoredSchedule storedSchedule)
        {
            ThrowIfDeclared(name, isDeclaredByPeer: GetPeerHashes().Contains(storedSchedule.DeclarerHash));
            return null;
        }
    }

    private static ulong Hash(PeerId peer) => LevelOneSchedules.Hash(peer.ToString(null, null));

    private HashSet<ulong> GetPeerHashes() => [.. driver.Group.Bonds.Select(static bond => Hash(bond.PeerId))];

    private ScheduleSet ReadSchedules() => driver.Read(static replica => replica.GetSchedules());

    private StoredSchedule Resume(StoredSchedule storedSchedule)
    {
        if (!storedSchedule.IsPaused)
            return storedSchedule;
        CronSchedule? cron;
        lock (_lock)
            cron = _core.FindDeclaration(storedSchedule.Name) is { } declaration && declaration.Matches(storedSchedule) ? declaration.Cron : CronSchedule.FromRule(storedSchedule.Rule);
        return cron is not null ? storedSchedule.WithProcessedUntil(Math.Max(storedSchedule.ProcessedUntil, driver.QuorumUnixTimeMs), cron) with { IsPaused = false } : throw new InvalidOperationException(
            $"The schedule \"{storedSchedule.Name}\" was not resumed, because this host does not have the time zone \"{storedSchedule.Rule.TimeZoneId}\". Install the time zone data (tzdata).");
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
        return UpdateAsync(name, storedSchedule => storedSchedule?.IsVisibleToApplication() == true ? new(name, storedSchedule.Version, modify(storedSchedule)) : null, cancellationToken);
    }

    /// <summary>Repeats a compare-and-swap until it succeeds. Returns false if <paramref name="plan"/> returns no change.</summary>
    private async ValueTask<bool> UpdateAsync(string name, Func<StoredSchedule?, ScheduleChange?> plan, CancellationToken cancellationToken)
    {
        // The no-op brings the local replica up to date without activating feature level 2 (newer commands) for a mistyped name.
        await driver.ExecuteOperationAsync(RequestQueue.NoOpOperation, cancellationToken).ConfigureAwait(false);
        while (plan(ReadSchedules().ByName.GetValueOrDefault(name)) is { } change)
        {
            if (await WriteAsync(change, cancellationToken).ConfigureAwait(false) == JobReply.Accepted)
            {
                PlanSoon();
                return true;
            }
        }

        return false;
    }

    private ValueTask<int> WriteAsync(ScheduleChange change, CancellationToken cancellationToken) =>
        driver.ExecuteControlAsync(new JobControl(ControlVerb.ChangeSchedule) { Schedule = change.WithToken(driver.Context.Random.NextUInt64()) }, cancellationToken);

    [SuppressMessage("Design", "CA1031", Justification = "The application's payload factory may throw any exception, and the change is retried.")]
    private async Task ProposeAsync(ScheduleChange change, ScheduleDeclaration? declaration, ScheduleSet schedules)
    {
        bool? isAccepted = null;
        try
        {
            if (change is { RunAt: > 0, Value.Job: null })
                change = change with { Job = declaration?.CreateJob?.Invoke(declaration.Cron.ToLocalTime(change.RunAt)) };
            if (schedules.ExceedsLevelOneCapacity(change) && driver.Context.LogLimiter.ShouldLog(nameof(JobsLog.ScheduleRecordsExhausted), out _))
                JobsLog.ScheduleRecordsExhausted(driver.Logger, driver.Name);
            // Prefer a command of feature level 1, because activating level 2 prevents a downgrade of the library.
            var reply = schedules.ToLevelOne(change, driver.QuorumUnixTimeMs, driver.Group.Time.NextTimestamp) switch
            {
                ({ } job, _) => driver.EnqueueAsync(job, change.Job?.Details ?? default, CancellationToken.None),
                (_, { } operation) => driver.ExecuteOperationAsync(operation, CancellationToken.None),
                _ => WriteAsync(change, CancellationToken.None),
            };
            isAccepted = await reply.ConfigureAwait(false) == JobReply.Accepted;
            if (isAccepted == true && change.Value is { } value && schedules.ByName.GetValueOrDefault(value.Name) is var previousSchedule && (previousSchedule?.Rule, previousSchedule?.RetiredAt) != (value.Rule, value.RetiredAt))
                JobsLog.ScheduleChanged(driver.Logger, driver.Name, SettingText.Visible(value.Name), value.RetiredAt == 0 ? $"set to {value.Rule.Cron}" : "removed");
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

    private void PlanSoon()
    {
        lock (_lock)
            _nextPlanAt = TimeMath.Min(_nextPlanAt, driver.Context.Now + TimeSpan.FromMilliseconds(MinIntervalMs));
        driver.Wake();
    }
}
