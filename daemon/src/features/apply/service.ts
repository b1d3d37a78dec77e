// The service `revisions`. Whoever may apply a configuration can run programs on every node anyway, so readers may ask nothing.
import type { Service } from "../../node/peers/service.js";
import { Question } from "../../node/reconfigure/questions.js";

export const revisionsService: Service<Question> = {
  input: Question,
  forReaders: () => false,
  answer: (question, { requests, from }) => requests.shared?.answer(question, from),
};
