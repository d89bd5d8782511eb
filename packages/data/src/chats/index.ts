/** `@lockstep/data/chats`: chat templates, for prompts and exports. */
export { servedChatOf } from './serving.ts';
export { type ChatFormat, chatFormatOf } from './chat-format.ts';
