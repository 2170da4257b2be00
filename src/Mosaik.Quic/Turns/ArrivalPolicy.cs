namespace Mosaik.Quic.Turns;

/// <summary>
/// What a thread that receives does beside receiving: how much it takes before it has an answer sent, and when it runs the
/// reader itself for whom the bytes have come.
/// </summary>
/// <remarks>
/// Waking another thread takes longer than most readers run, those of a bulk transfer too: so a reader stays unless readers have been slow.
/// How much has come does not count. One who has real work with it is slow, and gets a thread of its own.
/// </remarks>
internal static class ArrivalPolicy
{
    /// <summary>A drain ends after so many datagrams.</summary>
    private const int DrainDatagrams = 160;

    /// <summary>A drain ends after so much time.</summary>
    private static readonly TimeSpan DrainTime = TimeSpan.FromMicroseconds(50);

    /// <summary>A reader that takes longer is followed by a rest, in which readers continue elsewhere.</summary>
    private static readonly TimeSpan Quick = TimeSpan.FromMicroseconds(100);

    /// <summary>The length of that rest, in lengths of the run: so little of the time is ever spent waiting for slow readers.</summary>
    private const int RestFactor = 20;

    /// <summary>
    /// How often somebody looks whether a reader holds the thread up. One that begins before one visit and is there at the next
    /// one costs the thread its role.
    /// </summary>
    public static readonly TimeSpan WatchInterval = TimeSpan.FromMilliseconds(5);

    /// <summary>The most that one reader can hold up the receiving.</summary>
    private static readonly TimeSpan LongestHold = WatchInterval * 2;

    /// <summary>
    /// So much rest may be owed before it begins: a run may be slow only because the system took the processor away.
    /// </summary>
    private static readonly TimeSpan Reserve = LongestHold * RestFactor;

    /// <summary>Whether to take more out of the socket before answers are sent.</summary>
    /// <param name="datagrams">How many were taken since the last answer.</param>
    /// <param name="elapsed">The time since the first of them.</param>
    public static bool DrainsOn(int datagrams, TimeSpan elapsed) => datagrams < DrainDatagrams && elapsed < DrainTime;

    /// <summary>Whether the rest that is owed for slow readers allows another one.</summary>
    /// <param name="owed">How long it lasts from now on.</param>
    public static bool IsRested(TimeSpan owed) => owed <= Reserve;

    /// <summary>The rest that is owed after a reader has run.</summary>
    /// <param name="owed">What was owed before; below 0 if it has been over for some time.</param>
    /// <param name="run">How long the reader ran.</param>
    public static TimeSpan RestAfter(TimeSpan owed, TimeSpan run)
    {
        if (run <= Quick)
            return owed;
        // What came after the loss of the role has held up nobody.
        var held = run < LongestHold ? run : LongestHold;
        return (owed > TimeSpan.Zero ? owed : TimeSpan.Zero) + (held * RestFactor);
    }
}
