using Mosaik.Groups.Backups.Protocol;
using Mosaik.Primitives;

namespace Mosaik.Groups.Backups.Driver;

// Applies the retention period, and checks that the destination still has what was uploaded. An operator or a lifecycle rule may have
// deleted objects, or a restored copy of the cluster may have taken the destination over.
internal sealed partial class Uploader
{
    private static readonly TimeSpan CheckInterval = TimeSpan.FromMinutes(1), RetentionInterval = TimeSpan.FromHours(1);

    private volatile BackupException? _maintenanceError;

    private async Task MaintainAsync(EpochName epoch, CancellationToken stop)
    {
        var retentionInterval = TimeMath.Min(RetentionInterval, _group.Node.Settings.Retention / 4);
        var reader = new BackupReader(_store.Client with { KeepsTrying = null });
        var (checkedIndex, retentionAt) = (0UL, TimeSpan.Zero);
        while (true)
        {
            await reader.Client.DelayAsync(TimeMath.Min(CheckInterval, retentionInterval), stop).ConfigureAwait(false);
            var (restorable, isRetentionDue) = (UseCore(static core => core.Restorable), Now >= retentionAt);
            if (_isClosed || (restorable == checkedIndex && !isRetentionDue && _maintenanceError is null))
                continue;
            try
            {
                await CheckDestinationAsync(reader, epoch, restorable, isRetentionDue, stop).ConfigureAwait(false);
                (checkedIndex, retentionAt) = (restorable, isRetentionDue ? Now + retentionInterval : retentionAt);
                _maintenanceError = null;
            }
            catch (BackupException error)
            {
                _group.LogFailure(_maintenanceError = error);
            }
        }
    }

    private async Task CheckDestinationAsync(BackupReader reader, EpochName expected, ulong restorable, bool appliesRetention, CancellationToken stop)
    {
        var writer = new EpochWriter(_group, reader);
        var (index, epoch) = await writer.ClaimAsync(History, stop).ConfigureAwait(false);
        if (epoch.Name != expected || ((await reader.FindEndAsync(index, expected, stop).ConfigureAwait(false))?.Chain.End ?? 0) < restorable)
        {
            Cancel(); // the next uploader starts from what the store really has
            throw new BackupException(BackupProblem.Damaged, "objects have disappeared from the destination, so their data is uploaded again");
        }

        if (index.Epochs[^1] is var head && head != epoch)
        {
            throw new BackupException(
                BackupProblem.Conflict,
                $"a restored copy of this cluster writes to the same destination; give the copy another Mosaik:Backup, and delete the objects below {head.Name.IndexPrefix}");
        }

        await reader.CheckForSecondWriterAsync(index, epoch, stop).ConfigureAwait(false);
        if (appliesRetention)
            await writer.ApplyRetentionAsync(index, stop).ConfigureAwait(false);
    }
}
