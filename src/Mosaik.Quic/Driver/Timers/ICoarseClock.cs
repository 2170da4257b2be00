namespace Mosaik.Quic.Driver.Timers;

/// <summary>A clock whose timers have low resolution unless high resolution is requested.</summary>
internal interface ICoarseClock
{
    /// <summary>
    /// Adds a high-resolution request if <paramref name="isRequested"/> is true, and releases one otherwise. The resolution stays high
    /// while any request is active.
    /// </summary>
    void RequestHighResolution(bool isRequested);
}
