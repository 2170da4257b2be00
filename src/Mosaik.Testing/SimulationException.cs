namespace Mosaik.Testing;

/// <summary>
/// The exception that is thrown when a simulation cannot continue or does not reach a condition in time. The message
/// contains diagnostic details.
/// </summary>
public sealed class SimulationException : Exception
{
    internal SimulationException(string message, string awaited, TimeSpan at)
        : base(message)
    {
        Awaited = awaited;
        At = at;
    }

    /// <summary>A description of the condition that the simulation was waiting for.</summary>
    public string Awaited { get; }

    /// <summary>The virtual time at the failure, measured from the start of the simulation.</summary>
    public TimeSpan At { get; }
}
