using System.Diagnostics;
using System.Runtime.InteropServices;

namespace Mosaik.Groups.Protocol.Traces;

/// <summary>The data for one tracing span of applied commands.</summary>
/// <param name="Parent">The span of the originating call, or the default value to start a new trace.</param>
/// <param name="Batch">
/// The applied commands. The start and end times cover the whole batch, but the index range includes only this call's commands.
/// </param>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct ApplySpan(ActivityContext Parent, AppliedBatch Batch);
