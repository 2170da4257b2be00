using System.Diagnostics;
using System.Runtime.InteropServices;
using Mosaik.Primitives;

namespace Mosaik.Groups.Protocol.Traces;

/// <summary>Associates the commands of a call with the caller's trace context.</summary>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct TraceRecord(GroupId Group, Term Term, LogRange Range, ActivityContext CallContext);
