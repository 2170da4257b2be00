using System.Net;
using Mosaik.Primitives;

namespace Mosaik.Networking;

/// <summary>A configured address could not be bound. The inner exception has the operating system's error.</summary>
public sealed class NetworkBindException : MosaikException
{
    internal NetworkBindException(IPEndPoint endPoint, Exception innerException)
        : base($"Cannot bind {endPoint}: {innerException.Message}", innerException) => EndPoint = endPoint;

    /// <summary>The address that could not be bound.</summary>
    public IPEndPoint EndPoint { get; }

    /// <summary>Always true, because the address may become available later.</summary>
    public override bool IsTransient => true;
}
