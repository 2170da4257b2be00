namespace Mosaik.Quic.Driver.Timers;

/// <summary>A clock whose timers are coarse unless somebody asks for fine ones.</summary>
internal interface ICoarseClock
{
    /// <summary>Makes a request (true) or takes one back (false). Timers are fine while there is any.</summary>
    void RequestFineTimers(bool isRequested);
}
