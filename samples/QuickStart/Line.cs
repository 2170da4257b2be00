using PolyType;

namespace QuickStart;

/// <summary>The message type. Its shape is source-generated, so serialization needs no reflection.</summary>
[GenerateShape]
public sealed partial record Line(int Number, string Text, bool IsLast);
