using System.Diagnostics;
using System.Runtime.InteropServices;
using Mosaik.Primitives;

namespace Mosaik.Groups.Protocol.Traces;

/// <summary>Associates the commands of a call with the caller's trace context.</summary>
/// <param name="Group">The group.</param>
/// <param name="Term">The term of the commands.</param>
/// <param name="Range">The log indices of the commands.</param>
/// <param name="CallContext">The span of the call.</param>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct TraceRecord(GroupId Group, Term Term, LogRange Range, ActivityContext CallContext);
