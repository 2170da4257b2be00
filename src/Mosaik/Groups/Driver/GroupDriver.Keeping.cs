using Mosaik.Groups.Driver.Keeping;

namespace Mosaik.Groups.Driver;

// A member with a folder: it waits for its disk, and ends with everything in it.
internal sealed partial class GroupDriver
{
    /// <summary>What it has done with its folder; null = it has none.</summary>
    public DiskTotals? Disk => _keeper?.Totals;

    /// <summary>Whether the group takes nothing in until the disk has caught up.</summary>
    private bool IsStalled => _isHeld || _keeper is { IsBacklogged: true };

    /// <summary>The group is left: what nobody has waited for goes to the disk too.</summary>
    private async Task SettleAsync(GroupKeeper keeper)
    {
        while (!TrySettle(keeper))
            await _loop.WaitAsync(TimeUntil(keeper.NextDeadline(_core))).ConfigureAwait(false);
    }

    private bool TrySettle(GroupKeeper keeper)
    {
        _loop.Enter();
        try
        {
            return keeper.TrySettle(_core, _batches.Filling);
        }
        finally
        {
            _loop.Leave();
        }
    }
}
