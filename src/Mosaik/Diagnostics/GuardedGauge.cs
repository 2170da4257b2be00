using System.Diagnostics;
using System.Diagnostics.Metrics;

namespace Mosaik.Diagnostics;

/// <summary>A gauge that ignores exceptions from its listeners; see <see cref="GuardedCounter"/>.</summary>
internal readonly struct GuardedGauge(Gauge<long> gauge)
{
    public bool Enabled => gauge.Enabled;

    public static implicit operator GuardedGauge(Gauge<long> gauge) => new(gauge);

    /// <summary>Records a value. If a listener throws, later listeners miss the measurement.</summary>
    public void Record(long value, in TagList tags) => gauge.Measure(value, tags);
}
