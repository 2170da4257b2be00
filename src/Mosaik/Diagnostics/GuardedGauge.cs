using System.Diagnostics;
using System.Diagnostics.Metrics;

namespace Mosaik.Diagnostics;

/// <summary>A gauge whose listeners cannot harm the node; see <see cref="GuardedCounter"/>.</summary>
internal readonly struct GuardedGauge
{
    private readonly Gauge<long> _gauge;

    private GuardedGauge(Gauge<long> gauge) => _gauge = gauge;

    /// <summary>Whether anybody listens.</summary>
    public bool Enabled => _gauge.Enabled;

    /// <summary>Guards a gauge.</summary>
    /// <param name="gauge">The gauge.</param>
    public static implicit operator GuardedGauge(Gauge<long> gauge) => new(gauge);

    /// <summary>Records a value. One that a listener cannot take is lost to those behind it.</summary>
    public void Record(long value, in TagList tags) => _gauge.Measure(value, tags);
}
