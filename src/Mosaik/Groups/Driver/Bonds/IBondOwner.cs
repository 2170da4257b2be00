namespace Mosaik.Groups.Driver.Bonds;

/// <summary>Whom a bond's loops report to. Called from those loops.</summary>
internal interface IBondOwner
{
    /// <summary>A message of the consensus protocol waits in the bond's inbox, or a long one has moved. Must not block.</summary>
    void OnMessage();

    /// <summary>The entry of some peer came over the bond; not verified, a copy of its own. Must not block.</summary>
    void OnEntry(BondConnection bond, ReadOnlyMemory<byte> entry, bool isUpdate);

    /// <summary>
    /// The bond has ended, and nothing more comes from it. False when nobody is left who says so: <see cref="BondConnection.Ended"/> is
    /// up to the bond then.
    /// </summary>
    ValueTask<bool> OnEndedAsync(BondConnection bond);
}
