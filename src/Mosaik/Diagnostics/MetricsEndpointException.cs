using System.Net;
using Mosaik.Primitives;

namespace Mosaik.Diagnostics;

/// <summary>
/// The exception that is thrown when the Prometheus endpoint cannot listen, usually because its port is in use.
/// </summary>
public sealed class MetricsEndpointException : MosaikException
{
    internal MetricsEndpointException(IPEndPoint endPoint, Exception cause)
        : base(
            $"The Prometheus endpoint cannot listen on {endPoint}: {cause.Message}. "
            + "Choose another port (0 selects a free one), or set WaitForPrometheusEndpoint to wait until the "
            + "port is free.",
            cause) =>
        EndPoint = endPoint;

    /// <summary>Gets the address that could not be bound.</summary>
    public IPEndPoint EndPoint { get; }
}
