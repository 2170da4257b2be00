using System.Net;
using Mosaik.Primitives;

namespace Mosaik.Diagnostics;

/// <summary>The address for metrics cannot be opened, mostly because another program has it.</summary>
public sealed class MetricsEndpointException : MosaikException
{
    internal MetricsEndpointException(IPEndPoint endPoint, Exception cause)
        : base($"Cannot offer metrics at {endPoint}: {cause.Message}. Choose another port, or 0; or set WaitForPrometheusEndpoint.", cause) =>
        EndPoint = endPoint;

    /// <summary>The address.</summary>
    public IPEndPoint EndPoint { get; }
}
