namespace Mosaik.Groups.Driver.Bonds.Heartbeats;

/// <summary>
/// Sends heartbeats on a bond (the connection to another member), and closes the bond when the peer stops responding. Thread-safe.
/// </summary>
internal interface IBondHeartbeat
{
    /// <summary>The heartbeat that all bonds on the same underlying connection share, or null if this bond sends its own pings.</summary>
    SharedHeartbeat? SharedHeartbeat { get; }

    bool HasMissedHeartbeat { get; }

    void Start();

    void OnMessageQueued();

    void OnWriteCompleted();

    ValueTask StopAsync();
}
