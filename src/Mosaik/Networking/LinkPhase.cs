namespace Mosaik.Networking;

/// <summary>The operation during which a link failed.</summary>
public enum LinkPhase
{
    /// <summary>The link was connecting to the peer or opening its stream.</summary>
    Open,

    /// <summary>The link was accepting the peer's stream.</summary>
    Accept,

    /// <summary>The link was receiving or decoding a message.</summary>
    Receive,

    /// <summary>The link was encoding or sending a message.</summary>
    Send,

    /// <summary>The link was closing.</summary>
    Close,
}
