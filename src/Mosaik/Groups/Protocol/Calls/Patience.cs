using System.Runtime.InteropServices;

namespace Mosaik.Groups.Protocol.Calls;

/// <summary>What a call puts up with before it fails for lack of a leader.</summary>
/// <param name="Time">How long it waits for one; zero = not at all.</param>
/// <param name="AddsUp">
/// Whether it would count twice if two parts of a divided group had it, and were merged. That it is not in the history of this part is
/// not enough then to send it again.
/// </param>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct Patience(TimeSpan Time, bool AddsUp)
{
    /// <summary>The default wait.</summary>
    public static readonly TimeSpan Default = TimeSpan.FromSeconds(15);
}
