using System.Runtime.InteropServices;

namespace Mosaik.Simulation.Collections.Kinds;

/// <summary>An item of any kind of collection. Fields that the kind lacks are 0.</summary>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct Item(ulong Key, ulong Value = 0, ulong Priority = 0);
