using System.Diagnostics;
using System.Diagnostics.Metrics;

namespace Mosaik.Diagnostics;

/// <summary>
/// A gauge that ignores exceptions from its listeners; see <see cref="GuardedCounter"/>. A renamed metric is also published under its
/// former name (the alias).
/// </summary>
internal readonly struct GuardedGauge
{
    private readonly Gauge<long> _gauge;
    private readonly Instrument<long>? _alias;

    private GuardedGauge(Gauge<long> gauge) => (_gauge, _alias) = (gauge, gauge.CreateAlias());

    public bool Enabled => _gauge.Enabled || _alias is { Enabled: true };

    public static implicit operator GuardedGauge(Gauge<long> gauge) => new(gauge);

    /// <summary>Records a value. If a listener throws, later listeners miss the measurement.</summary>
    public void Record(long value, in TagList tags)
    {
        _gauge.Measure(value, tags);
        _alias?.Measure(value, tags);
    }
}
