namespace Mosaik.Testing;

/// <summary>The clock of a host with a skewed wall-clock time. Timers and timestamps still come from the simulation's clock.</summary>
internal sealed class HostClock(TimeProvider world, TimeProvider calendar) : ForwardingClock(world)
{
    public override DateTimeOffset GetUtcNow() => calendar.GetUtcNow();
}
