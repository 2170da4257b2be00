namespace Mosaik.Testing;

/// <summary>The clock of a host with a skewed wall-clock time. Timers and timestamps still come from the simulation's clock.</summary>
internal sealed class HostClock(TimeProvider simulationClock, TimeProvider wallClock) : ForwardingClock(simulationClock)
{
    public override DateTimeOffset GetUtcNow() => wallClock.GetUtcNow();
}
