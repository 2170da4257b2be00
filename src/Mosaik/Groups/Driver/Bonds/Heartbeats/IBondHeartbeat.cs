namespace Mosaik.Groups.Driver.Bonds.Heartbeats;

/// <summary>Shows the peer of a bond that this node lives, and gives the bond up when the peer does not. Thread-safe.</summary>
internal interface IBondHeartbeat
{
    /// <summary>That of the bond's connection; null = the bond pings by itself.</summary>
    Pulse? Pulse { get; }

    /// <summary>Whether the peer was silent for at least one heartbeat.</summary>
    bool HasMissedOne { get; }

    /// <summary>The bond runs.</summary>
    void Start();

    /// <summary>A message is to be sent.</summary>
    void OnQueued();

    /// <summary>Something was written.</summary>
    void OnWritten();

    /// <summary>The bond has ended.</summary>
    ValueTask EndAsync();
}
