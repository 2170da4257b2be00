namespace Mosaik.Testing;

/// <summary>The clock of a host that has its own idea of the date. Its timers are those of the world in any case.</summary>
internal sealed class HostClock(TimeProvider world, TimeProvider calendar) : ForwardingClock(world)
{
    public override DateTimeOffset GetUtcNow() => calendar.GetUtcNow();
}
