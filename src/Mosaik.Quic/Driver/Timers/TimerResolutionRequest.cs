using Mosaik.Quic.Driver.Timers.Windows;

namespace Mosaik.Quic.Driver.Timers;

/// <summary>
/// An endpoint's request for 1 ms timer resolution. Windows defaults to 15.6 ms, which delays paced packets, ACKs and Raft batches. High
/// resolution increases power consumption, so it is requested only while connections exist. The caller must hold the endpoint's
/// <see cref="DriverLock"/>.
/// </summary>
/// <param name="clock">The clock of the endpoint.</param>
internal sealed class TimerResolutionRequest(TimeProvider clock)
{
    private bool _isRequested;

    /// <summary>The clock that handles the request; null if the default resolution is sufficient.</summary>
    public ICoarseClock? CoarseClock { get; } =
        OperatingSystem.IsWindows() && ReferenceEquals(clock, TimeProvider.System) ? new WindowsClock() : clock as ICoarseClock;

    public void SetHighResolution(bool isNeeded)
    {
        if (isNeeded == _isRequested)
            return;
        _isRequested = isNeeded;
        CoarseClock?.RequestHighResolution(isNeeded);
    }
}
