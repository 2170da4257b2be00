using System.Runtime.InteropServices;

namespace Mosaik.Discovery.Protocol;

/// <summary>
/// An exponentially weighted moving average of the round-trip time, in nanoseconds. A new sample has a weight of 1/8 in the average and 1/4
/// in the deviation. The calculation uses truncating integer division.
/// </summary>
/// <param name="SmoothedNs">The smoothed time.</param>
/// <param name="DeviationNs">The smoothed deviation.</param>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct RttEstimate(long SmoothedNs, long DeviationNs)
{
    public TimeSpan Smoothed => TimeSpan.FromTicks(SmoothedNs / TimeSpan.NanosecondsPerTick);

    /// <summary>The estimate after the first sample. The deviation starts at half the sample.</summary>
    public static RttEstimate FromFirstSample(long sampleNs) => new(sampleNs, sampleNs / 2);

    /// <summary>Returns the estimate after another sample. The sample's deviation is measured against the previous average.</summary>
    public RttEstimate WithSample(long sampleNs)
    {
        var difference = Math.Abs(SmoothedNs - sampleNs);
        return new RttEstimate(
            (SmoothedNs * 7 / 8) + (sampleNs / 8),
            (DeviationNs * 3 / 4) + (difference / 4));
    }
}
