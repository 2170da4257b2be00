using Mosaik.Backups.Protocol;
using Mosaik.Groups.Driver;
using Mosaik.Groups.Protocol.Histories;
using Mosaik.Groups.Protocol.Raft.Durability;
using Mosaik.Networking.Driver;
using Mosaik.Primitives;

namespace Mosaik.Backups.Driver;

/// <summary>
/// Lets a Raft follower verify the backup, which only the leader writes. This detects a leader that has no backup setting, runs an earlier
/// release, or writes to a directory that only the leader can see.
/// </summary>
/// <remarks>
/// <para><see cref="ScheduleCheck"/> takes the newest committed write as a sample, waits a minute, and polls the backup store until it appears.</para>
/// <para><see cref="StartReadTest"/> only tests that this node can read the store at all.</para>
/// <para><see cref="ProveAsync"/> runs on any member before an early snapshot replaces its log.</para>
/// </remarks>
internal sealed class BackupAudit(GroupBackup group, BackupReader reader)
{
    private static readonly TimeSpan CheckDelay = TimeSpan.FromSeconds(60), RetryDelay = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan ProofTimeout = TimeSpan.FromSeconds(10), FirstProofDelay = TimeSpan.FromMilliseconds(100);

    private volatile Sample? _overdueSample;
    private Sample? _nextSample;
    private BackupEpoch? _verifiedEpoch; // the epoch in which the last complete check has found its sample
    private bool _isCheckRunning, _hasStartedReadTest;

    /// <summary>The commit time of the sampled write that is missing from the store, or null if none is missing. Thread-safe.</summary>
    public TimeSpan? BehindSince => _overdueSample?.CommittedAt;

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
        if (_nextSample?.History.Id != history.Id)
            _nextSample = new Sample(history, group.Context.Now);
        _nextSample.Index = index;
        StartNextCheck();
    }

    /// <summary>Polls the store until it has all writes up to the check's index. An error or a timeout fails the check.</summary>
    public async Task ProveAsync(GroupHistory history, BackupCheck check)
    {
        var (context, isProven) = (group.Context, false);
        using var deadline = new Deadline(context.TimeProvider, ProofTimeout, "Checking a backup", cancellationToken: group.StopToken);
        try
        {
            for (var delay = FirstProofDelay; ; delay = TimeMath.Min(2 * delay, UploadCore.MinInterval / 2))
            {
                var endIndex = await FindEndAsync(history, check.Index.Value, deadline.Token).ConfigureAwait(false);
                isProven = endIndex is { } end && await context.Loop.InvokeAsync(() => group.History?.Id == history.Id
                    && UploadCore.HasNoWrites(group.Components.Log, group.Components.Machine, end + 1, check.Index.Value)).ConfigureAwait(false);
                if (isProven)
                    return;
                await reader.Client.DelayAsync(delay, deadline.Token).ConfigureAwait(false);
            }
        }
        catch (BackupException error)
        {
            group.LogFailure(error);
        }
        finally
        {
            if (!isProven && !group.StopToken.IsCancellationRequested)
                GroupsLog.SnapshotNotBackedUp(context.Logger, context.GroupId);
            await context.Loop.PostAsync(() => check.IsProven = isProven).ConfigureAwait(false);
        }
    }

    /// <summary>Returns an index up to which the backup is complete, or null. An index below <paramref name="wantedIndex"/> is its end.</summary>
    public async Task<ulong?> FindEndAsync(GroupHistory history, ulong wantedIndex, CancellationToken cancellationToken)
    {
        // One request usually suffices, because a linked object states that all earlier entries were restorable.
        if (_verifiedEpoch is { } known && known.Record.History.Id == history.Id
            && await reader.ListLogsAsync(known.Name, afterIndex: ulong.MaxValue, cancellationToken).ConfigureAwait(false) is [{ IsLinked: true } newest]
            && newest.LastIndex >= wantedIndex)
            return newest.LastIndex;

        // The backup has one section (epoch) per Raft log. It consists of snapshots and a gapless chain of the log entries after them.
        var contents = await reader.ReadIndexAsync(group.GroupDirectory, cancellationToken).ConfigureAwait(false);
        if (contents.FindEpoch(history) is not { } epoch)
            return null;
        var endIndex = (await reader.FindEpochEndAsync(contents, epoch.Name, cancellationToken).ConfigureAwait(false))?.Chain.EndIndex;
        _verifiedEpoch = endIndex >= wantedIndex ? epoch : null;
        return endIndex;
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
            return await FindEndAsync(sample.History, sample.Index, group.StopToken).ConfigureAwait(false) >= sample.Index;
        }
        catch (BackupException error)
        {
            group.LogFailure(error);
            return false;
        }
    }

    /// <summary>The writes between the starts of two checks. The time is that of the first write, and the index is that of the last.</summary>
    private sealed record Sample(GroupHistory History, TimeSpan CommittedAt)
    {
        public ulong Index { get; set; }
    }
}
