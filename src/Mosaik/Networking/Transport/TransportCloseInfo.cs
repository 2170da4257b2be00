using System.ComponentModel;

namespace Mosaik.Networking.Transport;

/// <summary>Describes why a connection was closed, and by which side.</summary>
/// <param name="Kind">How the connection was closed.</param>
/// <param name="IsRemote">True if the peer closed the connection.</param>
/// <param name="Code">The application code, or the transport's own code for
/// <see cref="TransportCloseKind.Protocol"/>.</param>
/// <param name="Reason">A human-readable reason, which may be empty.</param>
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed record TransportCloseInfo(TransportCloseKind Kind, bool IsRemote, CloseCode Code, string Reason)
{
    /// <summary>
    /// The application code with which the peer closed the connection. Null if the connection was closed locally or
    /// without an application code.
    /// </summary>
    public CloseCode? RemoteCode => IsRemote && Kind == TransportCloseKind.Application ? Code : null;

    /// <summary>Returns a one-line description for logs and error messages.</summary>
    /// <returns>The string.</returns>
    public override string ToString()
    {
        var initiator = IsRemote ? "by the peer" : "locally";
        var text = Kind switch
        {
            TransportCloseKind.Application => $"closed {initiator} with {Code}",
            TransportCloseKind.Protocol => $"closed {initiator} with transport error 0x{Code.Value:x}",
            TransportCloseKind.TimedOut => "timed out",
            TransportCloseKind.Reset => "reset by the peer",
            _ => "closed because the local transport stopped",
        };
        return Reason.Length == 0 || Reason == Code.Name ? text : $"{text}: {Reason}";
    }
}
