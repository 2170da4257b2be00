using Mosaik.Groups.Backups.Protocol;
using Mosaik.Groups.Protocol.Histories;

namespace Mosaik.Groups.Backups.Driver;

/// <summary>
/// Checks on a follower that sampled committed writes appear in this node's backup store. The check detects a leader that has no backup
/// setting, runs an earlier release, or writes to a directory that only the leader can see.
/// </summary>
internal sealed class BackupAudit(GroupBackup group, BackupReader reader)
{
    private static readonly TimeSpan Delay = TimeSpan.FromSeconds(60);

    private volatile Sample? _overdue;
    private Sample? _next;
    private bool _isRunning, _hasProbed;

    /// <summary>The commit time of the sampled write that is missing from the store, or null if none is missing. Thread-safe.</summary>
    public TimeSpan? BehindSince => _overdue?.CommittedAt;

    /// <summary>Whether <see cref="Expect"/> should be called for the next write.</summary>
    public bool NeedsSample => _next is null;

    /// <summary>The last probe's error, or null once the store has been read successfully. Thread-safe.</summary>
    public BackupException? ProbeError { get; private set; }

    /// <summary>
    /// Reads the store until one read succeeds, so that a rolling update reveals a wrong setting on its first replica. Called on the event
    /// loop.
    /// </summary>
    public void StartProbe()
    {
        if (!_hasProbed)
            group.Start(ProbeAsync);
        _hasProbed = true;
    }

    /// <summary>Schedules a check that the backup includes the entry at <paramref name="index"/>. Called on the event loop.</summary>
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

    private async Task ProbeAsync()
    {
        do
        {
            try
            {
                await reader.ReadOwnerAsync(group.Stopped).ConfigureAwait(false);
                ProbeError = null;
            }
            catch (BackupException error)
            {
                group.LogFailure(ProbeError = error);
                await reader.Client.DelayAsync(Delay / 6, group.Stopped).ConfigureAwait(false);
            }
        }
        while (ProbeError is not null);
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
