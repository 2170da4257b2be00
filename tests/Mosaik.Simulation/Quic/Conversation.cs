namespace Mosaik.Simulation.Quic;

/// <summary>
/// The workload of one planned connection: its client and server, how many streams each opens, and their sizes. There is usually one
/// <see cref="QuicEnd"/> per side, but a server that lost its state may create more.
/// </summary>
internal sealed class Conversation
{
    public Conversation(DialPlan plan, int largestStream)
    {
        Plan = plan;
        LargestStream = largestStream;
        var draw = plan.Script;
        for (var i = 0; i < Streams.Length; i++)
        {
            // Each kind of stream is absent in a quarter of the conversations. Some counts exceed the limit on concurrent streams.
            Streams[i] = (int)(draw & 7) is < 2 ? 0 : (int)(draw & 7) - 1;
            draw >>= 8;
        }
        // A conversation after the last fault must transfer something.
        if (plan.IsFinal && TotalStreams == 0)
            Streams[0] = 1;
    }

    public DialPlan Plan { get; }

    public ulong Script => Plan.Script;

    public int LargestStream { get; }

    /// <summary>The number of streams to open, indexed by <see cref="KindOf"/>.</summary>
    public int[] Streams { get; } = new int[4];

    public int TotalStreams => Streams.Sum();

    public QuicEnd? Client { get; set; }

    public List<QuicEnd> Servers { get; } = [];

    /// <summary>Whether both sides have drained or crashed.</summary>
    public bool IsOver => Client is { IsOver: true } && Servers.TrueForAll(static end => end.IsOver);

    /// <summary>What happens on one direction of a stream.</summary>
    public StreamScript ScriptOf(ulong id, bool fromServer) => StreamScript.Of(Script, id, fromServer, LargestStream);

    /// <summary>The byte at an offset of one direction of a stream.</summary>
    public byte ByteAt(ulong id, bool fromServer, ulong offset) => StreamScript.ByteAt(Script, id, fromServer, offset);

    /// <summary>Returns the index of a stream kind in <see cref="Streams"/>.</summary>
    public static int KindOf(bool byServer, bool bidirectional) => (byServer ? 2 : 0) + (bidirectional ? 0 : 1);
}
