using System.Runtime.InteropServices;

namespace Mosaik.Discovery.Protocol;

/// <summary>
/// The current time according to two clocks. The wall clock is used for peer entry versions, and the monotonic clock for intervals.
/// </summary>
/// <param name="WallMs">Milliseconds since the Unix epoch.</param>
/// <param name="Monotonic">Monotonic time.</param>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct DiscoveryTime(long WallMs, TimeSpan Monotonic);
