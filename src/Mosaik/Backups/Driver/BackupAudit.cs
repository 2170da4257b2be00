using Mosaik.Backups.Protocol;
using Mosaik.Groups.Protocol.Histories;

namespace Mosaik.Backups.Driver;

/// <summary>
/// Lets a Raft follower verify the backup, which only the leader writes. This detects a leader that has no backup setting, runs an earlier
/// release, or writes to a directory that only the leader can see.
/// </summary>
/// <remarks>
/// <para><see cref="ScheduleCheck"/> takes one committed write as a sample, waits a minute, and polls the backup store until it appears.</para>
/// <para><see cref="StartReadTest"/> only tests that this node can read the store at all.</para>
/// </remarks>
internal sealed class BackupAudit(GroupBackup group, BackupReader reader)
{
    private static readonly TimeSpan CheckDelay = TimeSpan.FromSeconds(60), RetryDelay = TimeSpan.FromSeconds(10);

    private volatile Sample? _overdueSample;
    private Sample? _nextSample;
    private BackupEpoch? _verifiedEpoch; // the epoch in which the last complete check has found its sample
    private bool _isCheckRunning, _hasStartedReadTest;

    /// <summary>The commit time of the sampled write that is missing from the store, or null if none is missing. Thread-safe.</summary>
    public TimeSpan? BehindSince => _overdueSample?.CommittedAt;

    public bool CanScheduleCheck => _nextSample is null;

    /// <summary>The error of the last read by <see cref="StartReadTest"/>, or null once a read has succeeded. Thread-safe.</summary>
    public BackupException? ReadTestError { get; private set; }

    /// <summary>
    /// Reads the store until one read succeeds, so that a rolling update reveals a wrong setting on its first replica. Called on the event
    /// loop.
    /// </summary>
    public void StartReadTest()
    {
        if (!_hasStartedReadTest)
            group.StartBackgroundTask(RunReadTestAsync);
        _hasStartedReadTest = true;
    }

    /// <summary>
    /// Schedules a check that the backup includes the log entry at <paramref name="index"/>. <paramref name="history"/> says which Raft log
    /// is meant, because each bootstrap, restore or recovery starts a new log. Called on the group's event loop.
    /// </summary>
    public void ScheduleCheck(GroupHistory history, ulong index)
    {
        _nextSample = new Sample(history, index, group.Context.Now);
        StartNextCheck();
    }

    private void StartNextCheck()
    {
        if (_isCheckRunning || _nextSample is not { } sample)
            return;
        _isCheckRunning = true;
        _nextSample = null;
        group.StartBackgroundTask(() => CheckAsync(sample));
    }

    private async Task RunReadTestAsync()
    {
        do
        {
            try
            {
                // Any read would do, so the result is ignored.
                await reader.ReadOwnerAsync(group.StopToken).ConfigureAwait(false);
                ReadTestError = null;
            }
            catch (BackupException error)
            {
                ReadTestError = error;
                group.LogFailure(error);
                await reader.Client.DelayAsync(RetryDelay, group.StopToken).ConfigureAwait(false);
            }
        }
        while (ReadTestError is not null);
    }

    private async Task CheckAsync(Sample sample)
    {
        do
        {
            var delay = _overdueSample is null ? CheckDelay + group.NodeBackup.Settings.ExtraLag : RetryDelay;
            await reader.Client.DelayAsync(delay, group.StopToken).ConfigureAwait(false);
            var isFromCurrentLog = group.History?.Id == sample.History.Id;
            var isMissing = isFromCurrentLog && !await IsBackedUpAsync(sample).ConfigureAwait(false);
            _overdueSample = isMissing ? sample : null;
        }
        while (_overdueSample is not null);
        await group.Context.Loop.PostAsync(() =>
        {
            _isCheckRunning = false;
            StartNextCheck();
        }).ConfigureAwait(false);
    }

    private async Task<bool> IsBackedUpAsync(Sample sample)
    {
        try
        {
            // One request usually suffices, because a linked object states that all earlier entries were restorable.
            if (_verifiedEpoch is { } known && known.Record.History.Id == sample.History.Id
                && await reader.ListLogsAsync(known.Name, afterIndex: ulong.MaxValue, group.StopToken).ConfigureAwait(false) is [{ IsLinked: true } newest]
                && newest.LastIndex >= sample.Index)
                return true;

            // The backup has one section (epoch) per Raft log. It consists of snapshots and a gapless chain of the log entries after them.
            var contents = await reader.ReadIndexAsync(group.GroupDirectory, group.StopToken).ConfigureAwait(false);
            if (contents.FindEpoch(sample.History) is not { } epoch)
                return false;
            var epochEnd = await reader.FindEpochEndAsync(contents, epoch.Name, group.StopToken).ConfigureAwait(false);
            _verifiedEpoch = epochEnd is { } end && end.Chain.EndIndex >= sample.Index ? epoch : null;
            return _verifiedEpoch is not null;
        }
        catch (BackupException error)
        {
            group.LogFailure(error);
            return false;
        }
    }

    private sealed record Sample(GroupHistory History, ulong Index, TimeSpan CommittedAt);
}
