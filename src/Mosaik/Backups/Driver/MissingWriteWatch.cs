using Mosaik.Backups.Protocol;
using Mosaik.Groups.Protocol.Histories;
using Mosaik.Primitives;

namespace Mosaik.Backups.Driver;

/// <summary>
/// Records in the store that committed writes have not arrived there, because the group would otherwise look idle to a restore. Every voter
/// watches, so one voter with access to the store suffices. Synchronous methods run on the group's event loop.
/// </summary>
/// <remarks>An idle group makes no request, and neither does a leader whose uploads are on time.</remarks>
internal sealed class MissingWriteWatch(GroupBackup group, BackupReader reader, BackupAudit audit)
{
    private const int MaxSamples = 128;

    private static readonly TimeSpan MaxLag = TimeSpan.FromSeconds(10), SampleDuration = TimeSpan.FromSeconds(1);

    private readonly List<Sample> _samples = [];
    private (Sample Sample, ulong End)? _recorded;
    private bool _isChecking;

    /// <summary>Notes that the entries up to an index are committed, and may include a write that the store lacks.</summary>
    public void OnCommit(GroupHistory history, ulong index)
    {
        if (_samples is [.., var last] && last.History.Id == history.Id && (group.Context.Now - last.At < SampleDuration || _samples.Count >= MaxSamples))
            _samples[^1] = last with { Index = index };
        else
            _samples.Add(new(history, index, group.Context.Now, group.UnixTimeMs));
        StartCheck(minDelay: TimeSpan.Zero);
    }

    /// <summary>Watches for the first snapshot of a new group, whose first write is committed before it has a history to back up.</summary>
    public void OnHistory(GroupHistory history)
    {
        if (!group.IsStateless && history.RecoveryTerm.IsZero && history.CreatedAt > 0 && history.FirstWriteAt > group.UnixTimeMs - TimeSpan.MillisecondsPerMinute)
            OnCommit(history, index: 1);
    }

    private void StartCheck(TimeSpan minDelay)
    {
        if (_isChecking || _samples is not [var oldest, ..])
            return;
        _isChecking = true;
        RunCheck(oldest, TimeMath.Max(minDelay, oldest.At + MaxLag + group.NodeBackup.Settings.ExtraLag - group.Context.Now));
    }

    private void RunCheck(Sample sample, TimeSpan delay) => group.StartBackgroundTask(async () =>
    {
        await reader.Client.DelayAsync(delay, group.StopToken).ConfigureAwait(false);
        var storedIndex = await CheckAsync(sample).ConfigureAwait(false);
        await group.Context.Loop.PostAsync(() =>
        {
            _samples.RemoveAll(other => other.History.Id == sample.History.Id && other.Index <= storedIndex);
            _isChecking = false;
            StartCheck(storedIndex >= sample.Index ? TimeSpan.Zero : MaxLag);
        }).ConfigureAwait(false);
    });

    /// <summary>Records the sample if it is missing, and returns the index up to which no further check is needed.</summary>
    private async Task<ulong> CheckAsync(Sample sample)
    {
        if (group.History?.Id != sample.History.Id)
            return ulong.MaxValue;
        var end = group.FindUploadedIndex(sample.History);
        try
        {
            if (!await IsStoredAsync().ConfigureAwait(false))
                end = await audit.FindEndAsync(sample.History, sample.Index, group.StopToken).ConfigureAwait(false) ?? 0;
            if (await IsStoredAsync().ConfigureAwait(false))
                return Math.Max(end, sample.Index);
            if (_recorded != (sample, end) && await FindNameAsync(sample, end).ConfigureAwait(false) is { } name)
            {
                await reader.Client.UnencryptedClient.WriteAsync(name, body: default, group.StopToken).ConfigureAwait(false);
                _recorded = (sample, end);
            }
        }
        catch (BackupException error)
        {
            group.LogFailure(error);
        }

        return end;

        // A leader's sample can end with entries that are never uploaded.
        async Task<bool> IsStoredAsync() => end >= sample.Index || group.IsUploaded || await group.Context.Loop.InvokeAsync(
            () => end > 0 && UploadCore.HasNoWrites(group.Components.Log, group.Components.Machine, end + 1, sample.Index)).ConfigureAwait(false);
    }

    /// <summary>Names the record of a missing sample, or returns null if the store is not this cluster's.</summary>
    private async Task<string?> FindNameAsync(Sample sample, ulong end)
    {
        if ((await reader.ReadIndexAsync(group.GroupDirectory, group.StopToken).ConfigureAwait(false)).FindEpoch(sample.History) is { } epoch)
            return BackupNames.GetMissingName(epoch.Name, end + 1, sample.UnixTimeMs);
        var owner = await reader.ReadOwnerAsync(group.StopToken).ConfigureAwait(false);
        return owner?.Matches((UniqueId)group.Context.NetworkId, group.Context.NodeContext.Cluster.GetLocalIds()) == true
            ? BackupNames.GetMissingGroupName(group.GroupDirectory, sample.UnixTimeMs)
            : null;
    }

    /// <summary>The commits of about a second. The times are those of the first commit, and the index is that of the last.</summary>
    private readonly record struct Sample(GroupHistory History, ulong Index, TimeSpan At, long UnixTimeMs);
}
