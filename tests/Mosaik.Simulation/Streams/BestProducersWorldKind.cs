namespace Mosaik.Simulation.Streams;

/// <summary>The <c>streams/best</c> simulation: a consumer of the best 2 of 20 producers, with jitter on every link.</summary>
/// <remarks>
/// BP-1: the consumer has two connected producers within 2 s after it detects a failure, however many standby producers have crashed too.
/// BP-2: jitter alone causes no switch. BP-3: the consumer switches to a clearly better producer, and connects before it disconnects.
/// BP-4: more than two producers are connected only briefly. BP-5: the consumer returns to a failing producer ever more rarely.
/// </remarks>
internal sealed class BestProducersWorldKind : IWorld
{
    public string Name => "streams/best";

    public int Plan => 1;

    public string Summary => "a consumer of the best 2 of 20 producers, whole nodes; BP-1 to BP-5, RE-1";

    public int SeedsAmongAll(int seeds) => Math.Max(1, seeds / 20);

    public RunResult Run(ulong seed, RunOptions options)
    {
        using var world = new BestProducersWorld(seed, options);
        return world.Run(seed);
    }
}
