using Mosaik.Backups.Protocol;
using Mosaik.Diagnostics;
using Mosaik.Groups;
using Mosaik.Groups.Driver;
using Mosaik.Groups.Protocol.Histories;

namespace Mosaik.Backups.Driver;

/// <summary>Makes the restores of a node's groups one operation: they start together, and are reported together. Thread-safe.</summary>
internal sealed class NodeRestores(NetworkGroups groups)
{
    /// <summary>The maximum number of unopened groups that a plan or a finding describes.</summary>
    public const int MaxUnopenedGroups = 64;

    private static readonly TimeSpan OperatorTimeout = TimeSpan.FromSeconds(30), SurveyLifetime = TimeSpan.FromMinutes(1);
    private static readonly TimeSpan OnlineInterval = TimeSpan.FromSeconds(1), RetryDelay = TimeSpan.FromSeconds(10);

    private Survey<List<string>>? _migrations;
    private Survey<long>? _end;
    private Survey<long?>? _exactTime;
    private volatile List<(string Directory, string Description)> _unopenedGroups = [];
    private long _operatorDeadlineTicks;
    private bool _hasListedUnopenedGroups;

    private TimeSpan Now => groups.Context.Now;

    /// <summary>Records that an operator's command is running. This only selects a finding; no hold ever expires.</summary>
    public void OnOperatorRequest() => Volatile.Write(ref _operatorDeadlineTicks, (Now + OperatorTimeout).Ticks);

    public IEnumerable<string> GetOpenedDirectories() => groups.Context.Definitions.GetOpenedIdsWithoutSafety().Select(BackupNames.GetGroupDirectory);

    /// <summary>
    /// Whether <c>RestoreFrom</c> may act. The first group starts only when all open groups have a plan. Otherwise an idle group could replace
    /// its part of a running cluster, or keep the state of a time that the operator has to change for another group.
    /// </summary>
    public bool MayStart()
    {
        var members = groups.Drivers.Where(static driver => driver.Backup is not null && driver.Status.Current.Core.CanVote).ToList();
        return members.Exists(static driver => driver.Status.Current.Core.History is { AwaitsFirstWrite: false }) || !members.Exists(static driver =>
            driver.Backup is { Restore.HasPlan: false } && driver.Status.Current.Core is { AwaitsBackup: true, Leader: null });
    }

    /// <inheritdoc cref="RestoreSurvey.FindLaterMigrationSourcesAsync"/>
    public Task<List<string>> FindLaterMigrationSourcesAsync(BackupReader reader, DateTimeOffset time, CancellationToken cancellationToken) =>
        Share(ref _migrations, reader, time, token => RestoreSurvey.FindLaterMigrationSourcesAsync(reader, time.ToUnixTimeMilliseconds(), token)).WaitAsync(cancellationToken);

    /// <inheritdoc cref="RestoreSurvey.FindEndAsync"/>
    public Task<long> FindEndAsync(BackupReader reader, DateTimeOffset time, CancellationToken cancellationToken) =>
        Share(ref _end, reader, time, token => RestoreSurvey.FindEndAsync(reader, time, token)).WaitAsync(cancellationToken);

    /// <summary>Returns an earlier time that restores all open groups exactly, or null.</summary>
    public Task<long?> FindExactTimeAsync(BackupReader reader, DateTimeOffset time, CancellationToken cancellationToken)
    {
        var directories = groups.Drivers.Select(static driver => driver.Backup).OfType<GroupBackup>()
            .Where(static group => !group.IsStateless).Select(static group => group.GroupDirectory).ToList();
        return Share(ref _exactTime, reader, time, token => RestoreSurvey.FindExactTimeAsync(reader, directories, time.ToUnixTimeMilliseconds(), token))
            .WaitAsync(cancellationToken);
    }

    /// <summary>Gives the cluster its next <see cref="ClusterName"/> once this node serves, if <c>RestoreReplaces</c> has the current one.</summary>
    public async Task RetireNameAsync(BackupReader destination, string setting, CancellationToken stopToken)
    {
        for (var delay = OnlineInterval; !stopToken.IsCancellationRequested;)
        {
            await destination.Client.DelayAsync(delay, stopToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            if (groups.Drivers.FirstOrDefault(static driver => driver is { Backup: not null, Status.Current: { IsOnline: true, Core.CanVote: true } })?.Backup is not { } group)
                continue;
            try
            {
                if (await destination.ReadOwnerAsync(stopToken).ConfigureAwait(false) is { } owner
                    && await destination.ReadNameAsync(owner, stopToken).ConfigureAwait(false) is var name && name.Is(setting))
                    await destination.Client.UnencryptedClient.WriteAsync($"{ClusterName.RetiredPrefix}{name}", body: default, stopToken).ConfigureAwait(false);
                return;
            }
            catch (BackupException error)
            {
                group.LogFailure(error);
                delay = RetryDelay;
            }
            catch (OperationCanceledException)
            {
                // The node is stopping.
            }
        }
    }

    /// <summary>Lists the groups in a store that this process has never opened.</summary>
    public async Task<List<(string Directory, string Description)>> ListUnopenedAsync(BackupReader reader, CancellationToken cancellationToken)
    {
        List<(string, string)> unopened = [];
        var directories = await RestoreSurvey.ListDirectoriesAsync(reader, cancellationToken).ConfigureAwait(false);
        foreach (var directory in directories.Except(GetOpenedDirectories(), StringComparer.Ordinal).Take(MaxUnopenedGroups))
            unopened.Add((directory, await RestoreSurvey.DescribeAsync(reader, directory, cancellationToken).ConfigureAwait(false)));
        return unopened;
    }

    /// <summary>Records, once, what <c>RestoreFrom</c> leaves in the store.</summary>
    public async Task RecordUnopenedAsync(BackupReader reader, CancellationToken cancellationToken)
    {
        if (!Interlocked.Exchange(ref _hasListedUnopenedGroups, true))
            _unopenedGroups = await ListUnopenedAsync(reader, cancellationToken).ConfigureAwait(false);
    }

    public IEnumerable<Finding> GetFindings()
    {
        var drivers = groups.Drivers;
        var holds = drivers.Select(static driver => driver.Status.Current.Core.History?.ActiveHold).OfType<HistoryHold>().ToList();
        if (holds.RemoveAll(static hold => hold.State == HoldState.Replaced) > 0)
            yield return RestoreFindings.Replaced;
        holds.RemoveAll(static hold => hold.State == HoldState.Uncommitted); // no command is involved
        if (holds.Count > 0 && Now.Ticks > Volatile.Read(ref _operatorDeadlineTicks))
            yield return RestoreFindings.Interrupted(holds[0].TargetTime);
        else if (BackupFindings.FormatReasons(drivers.Select(static driver => (NodeBackup.GetName(driver), DescribeProgress(driver)))) is { } progress)
            yield return RestoreFindings.Running(progress);

        if (_unopenedGroups.Count > 0
            && _unopenedGroups.ExceptBy(GetOpenedDirectories(), static group => group.Directory, StringComparer.Ordinal).ToList() is [_, ..] unopened)
            yield return RestoreFindings.Unopened(unopened.Select(static group => group.Description));
    }

    private static string? DescribeProgress(GroupDriver driver) => driver.Status.Current is not { State: GroupState.Running, Core: var status }
        ? null
        : driver.Backup?.Restore.DescribeProgress(status, driver.Bonds.Count)
            ?? status.History?.ActiveHold?.State switch
            {
                null or HoldState.Replaced => null,
                HoldState.Uncommitted => "held until Mosaik:Backup has the restored data",
                _ => "held until all groups are loaded",
            };

    // A survey reads every group of the store, so the groups share it.
    private Task<T> Share<T>(ref Survey<T>? latest, BackupReader reader, DateTimeOffset time, Func<CancellationToken, Task<T>> start)
    {
        var survey = Volatile.Read(ref latest);
        if (survey is null || survey.Reader != reader || survey.Time != time || survey.Result.IsFaulted || (survey.Result.IsCompleted && Now > survey.ExpiresAt))
            Volatile.Write(ref latest, survey = new(reader, time, Now + SurveyLifetime, start(groups.Context.Termination)));
        return survey.Result;
    }

    private sealed record Survey<T>(BackupReader Reader, DateTimeOffset Time, TimeSpan ExpiresAt, Task<T> Result);
}
