using Mosaik.Diagnostics;
using OpenTelemetry.Metrics;
using OpenTelemetry.Trace;

// The namespace deliberately differs from the folder, so that applications need no additional using directive.
#pragma warning disable IDE0130
namespace Microsoft.Extensions.DependencyInjection;
#pragma warning restore IDE0130

/// <summary>Registers Mosaik's metrics and traces with OpenTelemetry.</summary>
public static class MosaikTelemetryExtensions
{
    /// <summary>Collects the metrics of all nodes in the process.</summary>
    /// <param name="builder">The builder that <c>WithMetrics</c> provides.</param>
    /// <returns>The same builder.</returns>
    public static MeterProviderBuilder AddMosaikInstrumentation(this MeterProviderBuilder builder)
    {
        ArgumentNullException.ThrowIfNull(builder);
        return builder.AddMeter(MosaikDiagnostics.Name);
    }

    /// <summary>
    /// Collects spans for published and consumed stream messages and for the replication of group commands. Every
    /// message and command can produce a span, so use a sampler to limit the volume.
    /// </summary>
    /// <param name="builder">The builder that <c>WithTracing</c> provides.</param>
    /// <returns>The same builder.</returns>
    public static TracerProviderBuilder AddMosaikInstrumentation(this TracerProviderBuilder builder)
    {
        ArgumentNullException.ThrowIfNull(builder);
        return builder.AddSource(MosaikDiagnostics.Name);
    }
}
