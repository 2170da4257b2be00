namespace Mosaik.Simulation.Streams;

/// <summary>
/// The <c>streams</c> simulation: complete nodes in virtual time on the in-memory transport. In <c>streams/plain</c>, producers with an
/// even index emulate Rust: they ignore criteria and do not advertise that they retain messages.
/// </summary>
/// <remarks>
/// <para>ST-1: a consumer receives a handle's messages in the order in which they were accepted. ST-2: there are no duplicates, even across
/// reconnects. ST-3: a message accepted while a consumer was connected is delivered, counted as dropped, or was in flight when the
/// connection broke. ST-4: no message from before the subscription is delivered.</para> <para>ST-5: unauthorized consumers receive nothing,
/// and revocation takes at most a second. ST-6: sends complete in order, and only if the producer is online and has capacity; a canceled
/// send is not delivered. ST-7: backlogs and queues are bounded. ST-8: a wait completes once its condition holds. ST-9: eligible pairs
/// reconnect within the maximum backoff plus 10 s of the last fault. RE-1: no task, timer, connection or buffer leaks.</para>
/// </remarks>
internal sealed class StreamsWorldKind(bool isMixed = false) : IWorld
{
    public string Name => isMixed ? "streams/plain" : "streams";

    public int Plan => 2;

    public string Summary => "1-3 producers, 1-4 consumers, whole nodes; ST-1 to ST-9, RE-1";

    public RunResult Run(ulong seed, RunOptions options)
    {
        using var world = new StreamsWorld(seed, isMixed, options);
        return world.Run(seed);
    }
}
