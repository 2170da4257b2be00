using Mosaik.Primitives;
using PolyType;

namespace GroupChat;

/// <summary>One line of the history. The wire name matches the Rust chat example, so that both can share a room.</summary>
/// <param name="From">The author's nickname.</param>
/// <param name="Color">The ANSI color of the nickname.</param>
/// <param name="Text">The text of the message.</param>
[GenerateShape]
[WireName("group_chat::Message")]
public sealed partial record Message(string From, byte Color, string Text);
