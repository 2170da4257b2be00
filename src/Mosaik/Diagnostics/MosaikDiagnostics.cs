using System.Diagnostics;
using System.Diagnostics.Metrics;

namespace Mosaik.Diagnostics;

/// <summary>Identifies the meter and the activity source through which Mosaik publishes metrics and traces.</summary>
public static class MosaikDiagnostics
{
    /// <summary>
    /// The name of Mosaik's meter and activity source. Pass it to OpenTelemetry's <c>AddMeter</c> and <c>AddSource</c>.
    /// </summary>
    public const string Name = "Mosaik";

    /// <summary>
    /// Gets the activity source on which Mosaik records spans for stream messages and group commands.
    /// </summary>
    public static ActivitySource ActivitySource { get; } = new(Name);

    private static readonly Meter SharedMeter = new(Name);

    internal static Meter GetMeter(IMeterFactory? factory) => factory?.Create(new MeterOptions(Name)) ?? SharedMeter;
}
