using Mosaik.Groups.Backups.Protocol;
using Mosaik.Groups.Protocol.Histories;

namespace Mosaik.Groups.Backups.Driver;

/// <summary>
/// Checks on a follower that a sample of the committed writes reaches this node's destination. Without the check, nobody would report a
/// leader that lacks the setting, runs an earlier release, or writes to a directory that only the leader can see.
/// </summary>
internal sealed class BackupAudit(GroupBackup group, BackupReader reader)
{
    private static readonly TimeSpan Delay = TimeSpan.FromSeconds(60);

    private volatile Sample? _overdue;
    private Sample? _next;
    private bool _isRunning;

    /// <summary>When the write that the destination lacks was committed, or null. Thread-safe.</summary>
    public TimeSpan? BehindSince => _overdue?.CommittedAt;

    /// <summary>Whether <see cref="Expect"/> should be called for the next write.</summary>
    public bool NeedsSample => _next is null;

    /// <summary>Schedules the check that the backup reaches a log index. Called on the loop.</summary>
    public void Expect(GroupHistory history, ulong index)
    {
        _next = new Sample(history, index, group.Context.Now);
        StartNext();
    }

    private void StartNext()
    {
        if (_isRunning || _next is not { } sample)
            return;
        (_isRunning, _next) = (true, null);
        group.Start(() => CheckAsync(sample));
    }

    private async Task CheckAsync(Sample sample)
    {
        do
        {
            await reader.Client.DelayAsync(_overdue is null ? Delay : Delay / 6, group.Stopped).ConfigureAwait(false);
            _overdue = group.History?.Id != sample.History.Id || await IsBackedUpAsync(sample).ConfigureAwait(false) ? null : sample;
        }
        while (_overdue is not null);
        await group.Context.Loop.PostAsync(() =>
        {
            _isRunning = false;
            StartNext();
        }).ConfigureAwait(false);
    }

    private async Task<bool> IsBackedUpAsync(Sample sample)
    {
        try
        {
            var index = await reader.ReadIndexAsync(group.Folder, group.Stopped).ConfigureAwait(false);
            return index.FindEpoch(sample.History) is { } epoch
                && (await reader.FindEndAsync(index, epoch.Name, group.Stopped).ConfigureAwait(false))?.Chain.End >= sample.Index;
        }
        catch (BackupException error)
        {
            group.LogFailure(error);
            return false;
        }
    }

    private sealed record Sample(GroupHistory History, ulong Index, TimeSpan CommittedAt);
}
