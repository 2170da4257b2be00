using System.Runtime.InteropServices;
using Mosaik.Postcard;
using Mosaik.Primitives;

namespace Mosaik.Groups;

/// <summary>
/// Identifies a member of a group by its peer id and incarnation. A process that restarts without its state is a
/// different member.
/// </summary>
/// <remarks>
/// Members are ordered by peer id, then by incarnation. The wire format is the 32-byte peer id followed by the 16-byte incarnation.
/// </remarks>
/// <param name="PeerId">The id of the member's node.</param>
/// <param name="Incarnation">
/// The member's incarnation, or <c>Incarnation.None</c> if the peer does not send one.
/// </param>
[StructLayout(LayoutKind.Auto)]
public readonly partial record struct GroupMember(PeerId PeerId, Incarnation Incarnation) : IComparable<GroupMember>
{
    internal const int Length = PeerId.Length + Incarnation.Length;

    /// <inheritdoc/>
    public int CompareTo(GroupMember other)
    {
        var byPeer = PeerId.CompareTo(other.PeerId);
        return byPeer != 0 ? byPeer : Incarnation.CompareTo(other.Incarnation);
    }

    /// <summary>Returns the abbreviated peer id and incarnation, for logs.</summary>
    /// <returns>The string representation.</returns>
    public override string ToString() => $"{PeerId.ToAbbreviatedString(10)}/{Incarnation.ToString()[..8]}";

    internal void Write(ref PostcardWriter writer)
    {
        writer.WriteRaw(PeerId.AsSpan());
        Incarnation.CopyTo(writer.Take(Incarnation.Length));
    }

    // The id is only compared, never used as a public key. An invalid curve point is harmless, because no peer can have that id.
    internal static GroupMember FromRaw(ReadOnlySpan<byte> bytes) =>
        new(PeerId.FromRawUnchecked(bytes[..PeerId.Length]), Incarnation.FromRaw(bytes[PeerId.Length..]));

    internal static bool TryRead(scoped ref PostcardReader reader, out GroupMember member)
    {
        var isRead = reader.TryReadRaw(Length, out var bytes);
        member = isRead ? FromRaw(bytes) : default;
        return isRead;
    }
}
