using System.Runtime.InteropServices;
using Mosaik.Postcard;

namespace Mosaik.Collections;

/// <summary>The current and previous value of a watched register.</summary>
/// <typeparam name="T">The type of the value.</typeparam>
/// <param name="IsInitial">
/// Whether this is the first update, which contains the state at the start of the watch.
/// </param>
/// <param name="Revision">The revision of this update.</param>
/// <param name="Old">The value in the previous update, if there was one.</param>
/// <param name="Value">The current value, if there is one.</param>
[StructLayout(LayoutKind.Auto)]
public readonly record struct RegisterUpdate<T>(bool IsInitial, Revision Revision, Optional<T> Old, Optional<T> Value);
