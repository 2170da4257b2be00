namespace Mosaik.Quic.Driver.Timers;

/// <summary>A clock whose timers have low resolution unless high resolution is requested.</summary>
internal interface ICoarseClock
{
    /// <summary>Adds (true) or releases (false) a request. The resolution stays high while any request is active.</summary>
    void RequestHighResolution(bool isRequested);
}
