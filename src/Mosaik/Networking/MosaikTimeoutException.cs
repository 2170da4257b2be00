using System.Globalization;
using Mosaik.Primitives;

namespace Mosaik.Networking;

/// <summary>An operation exceeded its timeout. This exception is never thrown for a cancelled token.</summary>
public sealed class MosaikTimeoutException : MosaikException
{
    internal MosaikTimeoutException(string phase, PeerId? peer, TimeSpan limit, Exception? innerException = null)
        : base(
            string.Create(
                CultureInfo.InvariantCulture,
                $"{phase}{(peer is { } id ? $" with {id:N}" : "")} took longer than {limit.TotalSeconds:0.###} s."),
            innerException)
    {
        Phase = phase;
        Peer = peer;
        Limit = limit;
    }

    /// <summary>A description of the operation that timed out.</summary>
    public string Phase { get; }

    /// <summary>The peer that did not respond in time, or null if the operation did not involve a specific peer.</summary>
    public PeerId? Peer { get; }

    /// <summary>The timeout that was exceeded.</summary>
    public TimeSpan Limit { get; }

    /// <inheritdoc/>
    public override bool IsTransient => true;
}
