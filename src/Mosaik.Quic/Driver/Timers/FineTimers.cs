using Mosaik.Quic.Driver.Timers.Windows;

namespace Mosaik.Quic.Driver.Timers;

/// <summary>
/// An endpoint's request for timers that are good to a millisecond. Those of Windows fire every 15.6 ms unless somebody asks, which holds
/// up paced packets, acknowledgements and the batches of groups. Asking costs energy, so it lasts only while there are connections.
/// Belongs to the owner of the turn.
/// </summary>
/// <param name="clock">The clock of the endpoint.</param>
internal sealed class FineTimers(TimeProvider clock)
{
    private bool _isRequested;

    /// <summary>Who is asked; null if timers are fine as they are.</summary>
    public ICoarseClock? Coarse { get; } =
        OperatingSystem.IsWindows() && ReferenceEquals(clock, TimeProvider.System) ? new WindowsClock() : clock as ICoarseClock;

    /// <summary>Says whether they are needed now.</summary>
    public void Need(bool isNeeded)
    {
        if (isNeeded == _isRequested)
            return;
        _isRequested = isNeeded;
        Coarse?.RequestFineTimers(isNeeded);
    }
}
