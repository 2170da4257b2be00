namespace Mosaik.Simulation.Streams.Sharing;

/// <summary>The <c>streams/shared</c> simulation: shared subscriptions under joins, exits, rolling updates and faults.</summary>
/// <remarks>
/// <para>SS-1 to SS-7 are the guarantees in docs/guides/shared-subscriptions.md. The world is <i>calm</i> until a fault, and again once it has settled.</para>
/// <para>SS-1: a member gets only what its filter selects, nothing is handled twice while the world is calm, and an ordinary consumer gets its own copy.
/// SS-2: settled producers agree on a key's member, and a key moves only to a new member or from a departed one. Without a key, all idle members get messages.
/// SS-3: a handler starts only after its producer's earlier messages of the key, and a member respects its concurrency and runs a key once at a time.
/// SS-4: each message of a surviving producer is finished or reported, by the time that a flush returns. A handler is canceled only after the drain timeout.
/// SS-5: a failed member is replaced before its connections time out, and a producer holds a bounded number of messages.
/// SS-6: while the generation is unchanged, no other member has got the key. SS-7: each loss has a documented cause, and is logged and reported.
/// SS-8: by default, no message is given up because of an outage. SS-9: a retry delays no other key. SS-10: the last runs of a key's messages are in order.
/// SS-11: a message that is given up fails a flush. SS-12: a subscription without members delays the writes only when it is full. By SS-4 and SS-7, it keeps
/// its messages for five minutes, also for a new producer, and a stopping producer loses nothing while its members work.</para>
/// </remarks>
internal sealed class SharingWorldKind : IWorld
{
    public string Name => "streams/shared";

    public int Plan => 4;

    public string Summary => "2-3 producers and 1-2 shared subscriptions whose members come, go and fail, whole nodes; SS-1 to SS-12, RE-1";

    public int SeedsAmongAll(int seeds) => Math.Max(1, seeds / 10);

    public RunResult Run(ulong seed, RunOptions options)
    {
        using var world = new SharingWorld(seed, options);
        return world.Run(seed);
    }
}
