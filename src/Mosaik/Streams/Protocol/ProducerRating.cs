using System.Runtime.InteropServices;

namespace Mosaik.Streams.Protocol;

/// <summary>A consumer's rating of a producer. Lower scores are better: the application's rank decides, and then the round-trip time.</summary>
/// <param name="Score">The score with the measured round-trip time.</param>
/// <param name="Handicapped">
/// The score with a somewhat longer round-trip time. A producer is clearly better than another if even this score is better. The margin thus
/// also covers a rank that the application derives from the round-trip time, whereas other ranks are compared exactly.
/// </param>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct ProducerRating((double Rank, TimeSpan Rtt) Score, (double Rank, TimeSpan Rtt) Handicapped)
{
    private const double RelativeMargin = 1.25;
    private static readonly TimeSpan AbsoluteMargin = TimeSpan.FromMilliseconds(2);

    /// <summary>The measured round-trip time, or null if the producer has not answered.</summary>
    public TimeSpan? Rtt => Score.Rtt == TimeSpan.MaxValue ? null : Score.Rtt;

    public static ProducerRating Create(TimeSpan? rtt, Func<TimeSpan?, double> getRank)
    {
        return new ProducerRating(GetScore(rtt), GetScore((rtt * RelativeMargin) + AbsoluteMargin));

        (double, TimeSpan) GetScore(TimeSpan? time) =>
            (getRank(time) is var rank && double.IsNaN(rank) ? double.PositiveInfinity : rank, time ?? TimeSpan.MaxValue);
    }
}
