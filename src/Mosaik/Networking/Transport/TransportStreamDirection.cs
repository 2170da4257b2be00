using System.ComponentModel;

namespace Mosaik.Networking.Transport;

/// <summary>Specifies which sides can send on a transport stream.</summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public enum TransportStreamDirection
{
    /// <summary>Both sides can send.</summary>
    Bidirectional,

    /// <summary>Only the side that opened the stream can send.</summary>
    Unidirectional,
}
