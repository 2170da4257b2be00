using System.Runtime.InteropServices;

namespace Mosaik.Groups;

/// <summary>An entry of the replicated log: a serialized command and the term in which it was appended.</summary>
/// <remarks>
/// The bytes are exactly those sent over the network, and are never serialized again or modified. In safety modes other
/// than <c>Available</c>, the first byte is the kind of entry. Equality compares the term and the memory reference, not
/// the contents.
/// </remarks>
/// <param name="Term">The term of the leader that appended the entry.</param>
/// <param name="Bytes">The serialized entry.</param>
[StructLayout(LayoutKind.Auto)]
public readonly record struct LogEntry(Term Term, ReadOnlyMemory<byte> Bytes);
