using System.Diagnostics;
using System.Diagnostics.Metrics;

namespace Mosaik.Diagnostics;

/// <summary>
/// A gauge that ignores exceptions from its listeners; see <see cref="GuardedCounter"/>. A renamed metric is also published under its
/// former name (the alias).
/// </summary>
internal readonly struct GuardedGauge(Gauge<long> gauge)
{
    private readonly Instrument<long>? _alias = gauge.CreateAlias();

    public bool Enabled => gauge.Enabled || _alias is { Enabled: true };

    public static implicit operator GuardedGauge(Gauge<long> gauge) => new(gauge);

    /// <summary>Records a value. If a listener throws, later listeners miss the measurement.</summary>
    public void Record(long value, in TagList tags)
    {
        gauge.Measure(value, tags);
        _alias?.Measure(value, tags);
    }
}
