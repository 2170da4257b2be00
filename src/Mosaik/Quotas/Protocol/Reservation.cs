using System.Runtime.InteropServices;

namespace Mosaik.Quotas.Protocol;

/// <summary>The capacity that a write holds until it completes.</summary>
/// <param name="Bytes">The number of bytes that the write may add to the state.</param>
/// <param name="BacklogBytes">The rest of the write's size, such as a value that replaces another one. It needs memory only while it waits.</param>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct Reservation(long Bytes, long BacklogBytes);
