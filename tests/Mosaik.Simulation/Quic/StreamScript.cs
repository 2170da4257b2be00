namespace Mosaik.Simulation.Quic;

/// <summary>How one direction of a stream is terminated.</summary>
internal enum StreamEnding : byte
{
    /// <summary>The writer sends all data and FIN, and the reader reads all of it.</summary>
    Complete,

    /// <summary>The writer resets the stream partway through.</summary>
    Reset,

    /// <summary>The reader sends STOP_SENDING partway through.</summary>
    Stopped,
}

/// <summary>
/// The behavior of one direction of one stream. It is a pure function of the conversation's seed and the stream id, so both sides can
/// compute it independently.
/// </summary>
internal readonly record struct StreamScript(int Length, StreamEnding Ending, int EndsAt, int Slice, bool IsSlow)
{
    /// <summary>Returns the error code used to reset or stop a stream.</summary>
    public static ulong CodeOf(ulong id) => (id * 3) + 7;

    /// <summary>The script of a direction.</summary>
    public static StreamScript Of(ulong conversation, ulong id, bool fromServer, int largest)
    {
        var state = conversation ^ (id * 0x9e3779b97f4a7c15) ^ (fromServer ? 0xd1342543de82ef95 : 0);
        var size = Math.Pow(largest + 1, Unit(ref state));
        var length = Next(ref state) % 8 == 0 ? 0 : (int)size - 1;
        var ending = (Next(ref state) % 16) switch
        {
            0 => StreamEnding.Reset,
            1 => StreamEnding.Stopped,
            _ => StreamEnding.Complete,
        };
        return new StreamScript(length, ending, (int)(Unit(ref state) * length),
            1 + (int)Math.Pow(20_000, Unit(ref state)), Next(ref state) % 16 == 0);
    }

    /// <summary>The byte at an offset.</summary>
    public static byte ByteAt(ulong conversation, ulong id, bool fromServer, ulong offset) =>
        (byte)((offset * 167) + (offset >> 9) + id + conversation + (fromServer ? 91UL : 0));

    private static double Unit(ref ulong state) => (Next(ref state) >> 11) * (1.0 / (1UL << 53));

    private static ulong Next(ref ulong state)
    {
        var z = state += 0x9e3779b97f4a7c15;
        z = (z ^ (z >> 30)) * 0xbf58476d1ce4e5b9;
        z = (z ^ (z >> 27)) * 0x94d049bb133111eb;
        return z ^ (z >> 31);
    }
}
