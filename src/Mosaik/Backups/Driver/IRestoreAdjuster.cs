using Mosaik.Backups.Protocol;

namespace Mosaik.Backups.Driver;

/// <summary>
/// Makes a restored group agree with the rest of the application. One instance serves one restore, which calls the methods in this order.
/// Only the restoring member adjusts the state. The other members receive the result in a snapshot, so no feature level is needed.
/// </summary>
internal interface IRestoreAdjuster
{
    /// <summary>Plans a recovery on a separate instance. Returns whether the survivor's copy must be adjusted, whether it may still disagree, and a note.</summary>
    /// <param name="point">The end of the backup.</param>
    /// <param name="isComplete">Whether the point includes all entries of the survivor.</param>
    Task<(bool NeedsAdjustment, bool IsUnreconciled, string? Note)> CompareSurvivorAsync(RestorePoint point, bool isComplete);

    /// <summary>Returns the point to load, which may precede the planned point, and the index of the last entry to apply.</summary>
    Task<(RestorePoint Point, ulong LastIndex)> ChoosePointAsync(RestorePoint plannedPoint);

    /// <summary>Downloads what the loaded state lacks.</summary>
    Task ReadMissingDataAsync();

    /// <summary>Changes the loaded state, and returns the feature level that the result needs. Runs on the group's event loop.</summary>
    /// <param name="isCopy">Whether a network with another name has written the backup.</param>
    int Apply(bool isCopy);
}
