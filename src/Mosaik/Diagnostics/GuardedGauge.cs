using System.Diagnostics;
using System.Diagnostics.Metrics;

namespace Mosaik.Diagnostics;

/// <summary>A gauge that ignores exceptions from its listeners; see <see cref="GuardedCounter"/>.</summary>
internal readonly struct GuardedGauge
{
    private readonly Gauge<long> _gauge;

    private GuardedGauge(Gauge<long> gauge) => _gauge = gauge;

    public bool Enabled => _gauge.Enabled;

    /// <summary>Guards a gauge.</summary>
    /// <param name="gauge">The gauge.</param>
    public static implicit operator GuardedGauge(Gauge<long> gauge) => new(gauge);

    /// <summary>Records a value. If a listener throws, later listeners miss the measurement.</summary>
    public void Record(long value, in TagList tags) => _gauge.Measure(value, tags);
}
