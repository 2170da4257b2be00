namespace Mosaik.Groups.Driver.Bonds;

/// <summary>Receives callbacks from the read and write loops of a bond (the connection to another group member).</summary>
internal interface IBondOwner
{
    /// <summary>
    /// Signals that the bond has received a Raft message, or that a large message has made progress. The implementation must not block.
    /// </summary>
    void OnActivity();

    /// <summary>
    /// Delivers an unverified peer entry. <paramref name="isUpdate"/> is true for a new version of the sender's own entry, and false for
    /// the entry of a member that the sender has connected to. The callee may keep the bytes, and must not block.
    /// </summary>
    void OnPeerEntry(BondConnection bond, ReadOnlyMemory<byte> entry, bool isUpdate);

    /// <summary>
    /// Reports that the bond is closed. This is the bond's final callback. Returns false if the owner has stopped, in which case the bond
    /// must complete <see cref="BondConnection.CloseCompletion"/> itself.
    /// </summary>
    ValueTask<bool> OnClosedAsync(BondConnection bond);
}
